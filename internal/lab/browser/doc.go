// Package browser shows the page of middleware/lockpage in a real browser.
//
// The states of the page are played by real Guards in a bubble of fake time, so each run shows
// the same to the pixel. This makes the pictures of the README anew:
//
//	go test -run TestPictures -update .
//
// Install Noto Sans and Liberation Mono first. With a wider font the text does not fit the pictures.
package browser
