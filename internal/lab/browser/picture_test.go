package browser_test

import (
	"bytes"
	"cmp"
	"flag"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	update = flag.Bool("update", false, "make the pictures of the README anew")
	into   = flag.String("pictures", "", "a folder for a picture of each state")
)

// keep writes a picture of a tab to look at, if that was asked for.
func keep(t *testing.T, name string, b *tab) {
	if *into != "" {
		require.NoError(t, os.WriteFile(filepath.Join(*into, name), b.picture(), 0o644))
	}
}

// TestPictures compares the page of which the README has pictures with the one that they were
// made of. Pictures themselves differ with the fonts of a machine.
func TestPictures(t *testing.T) {
	const golden = "testdata/stuck.html"
	html := stuck(t, "")
	shown, _, _ := strings.Cut(html, `<h2 id="locks"`) // what is below is not on the pictures
	if !*update {
		want, err := os.ReadFile(golden)
		require.NoError(t, err)
		assert.Equal(t, string(want), shown, "the page looks different now: go test -run TestPictures -update .")
		return
	}
	require.NoError(t, os.MkdirAll("testdata", 0o755))
	require.NoError(t, os.WriteFile(golden, []byte(shown), 0o644))
	url := serve(t, html)
	for name, dark := range map[string]bool{"light": false, "dark": true} {
		b := open(t, look{width: 960, height: 725, scale: 2, dark: dark}, url)
		require.NoError(t, os.WriteFile("../../../middleware/lockpage/"+name+".png", small(t, b.picture()), 0o644))
	}
}

// small returns a picture with its 256 most frequent colours, which takes a third of the room.
func small(t *testing.T, b []byte) []byte {
	full, err := png.Decode(bytes.NewReader(b))
	require.NoError(t, err)
	count := map[color.Color]int{}
	for y := range full.Bounds().Dy() {
		for x := range full.Bounds().Dx() {
			count[full.At(x, y)]++
		}
	}
	colours := slices.SortedFunc(maps.Keys(count), func(a, b color.Color) int { return cmp.Compare(count[b], count[a]) })
	few := image.NewPaletted(full.Bounds(), colours[:min(len(colours), 256)])
	draw.Draw(few, few.Bounds(), full, image.Point{}, draw.Src)
	var out bytes.Buffer
	require.NoError(t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, few))
	return out.Bytes()
}
