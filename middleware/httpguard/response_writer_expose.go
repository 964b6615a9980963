package httpguard

import (
	"io"
	"net/http"
)

const (
	canFlush = 1 << iota
	canHijack
	canPush
	canCloseNotify
)

// expose returns w with the optional interfaces that the original has: code that asserts
// one must not be disappointed later, nor miss it. A type either has a method or not, so
// there is one type for each set that is in use. A writer with another set gets the first
// one that is part of it; an http.ResponseController finds the rest. Only Track offers io.ReaderFrom,
// which is of no use to a response that is held back.
func (w *writer) expose() http.ResponseWriter {
	has := 0
	f, h, c := flusher{w}, hijacker{w}, notifier{w}
	if _, ok := w.buffer.original.(http.Flusher); ok {
		has |= canFlush
	}
	if _, ok := w.buffer.original.(http.Hijacker); ok {
		has |= canHijack
	}
	p, ok := w.buffer.original.(http.Pusher)
	if ok {
		has |= canPush
	}
	if _, ok := w.buffer.original.(closeNotifier); ok {
		has |= canCloseNotify
	}
	if _, ok := w.buffer.original.(io.ReaderFrom); ok && w.under == underTrack {
		switch r := (readerFrom{w}); has {
		case canFlush | canHijack | canCloseNotify: // net/http, HTTP/1
			return struct {
				readerFrom
				http.Flusher
				http.Hijacker
				closeNotifier
			}{r, f, h, c}
		case canFlush | canHijack: // chi's, HTTP/1
			return struct {
				readerFrom
				http.Flusher
				http.Hijacker
			}{r, f, h}
		case canFlush:
			return struct {
				readerFrom
				http.Flusher
			}{r, f}
		case 0:
			return r
		}
	}
	can := func(all int) bool { return has&all == all }
	switch {
	case can(canFlush | canHijack | canCloseNotify): // net/http, HTTP/1
		return struct {
			*writer
			http.Flusher
			http.Hijacker
			closeNotifier
		}{w, f, h, c}
	case can(canFlush | canPush | canCloseNotify): // net/http, HTTP/2
		return struct {
			*writer
			http.Flusher
			http.Pusher
			closeNotifier
		}{w, f, p, c}
	case can(canFlush | canHijack | canPush): // compressing ones
		return struct {
			*writer
			http.Flusher
			http.Hijacker
			http.Pusher
		}{w, f, h, p}
	case can(canFlush | canPush): // chi's, HTTP/2
		return struct {
			*writer
			http.Flusher
			http.Pusher
		}{w, f, p}
	case can(canFlush | canHijack): // chi's, HTTP/1
		return struct {
			*writer
			http.Flusher
			http.Hijacker
		}{w, f, h}
	case can(canPush): // http.TimeoutHandler
		return struct {
			*writer
			http.Pusher
		}{w, p}
	case can(canHijack):
		return struct {
			*writer
			http.Hijacker
		}{w, h}
	case can(canFlush): // httptest, and many more
		return struct {
			*writer
			http.Flusher
		}{w, f}
	}
	return w
}
