package pgstore

import (
	"encoding/json/jsontext"
	"strconv"
	"strings"
)

// arguments are those of one call of a [verb], as the elements of a JSON array. The first is the name of the lock.
type arguments struct {
	name string
	json []byte
}

func argumentsFor(name string) arguments {
	const usualSize = 256
	return arguments{name, quote(make([]byte, 0, usualSize), name)}
}

func (a arguments) text(s string) arguments {
	return arguments{a.name, quote(append(a.json, ','), s)}
}

func (a arguments) number(n int64) arguments {
	return arguments{a.name, strconv.AppendInt(append(a.json, ','), n, 10)}
}

func (a arguments) flag(b bool) arguments {
	return arguments{a.name, strconv.AppendBool(append(a.json, ','), b)}
}

func quote(json []byte, s string) []byte {
	json, _ = jsontext.AppendQuote(json, s) // It replaces invalid UTF-8, which a Guard's names and the cleaned texts do not have.
	return json
}

// argumentLists returns the JSON array that has an array of arguments for each call.
func argumentLists(calls []*call) string {
	size := len("[]")
	for _, c := range calls {
		size += len(c.args.json) + len(",[]")
	}
	var lists strings.Builder
	lists.Grow(size)
	lists.WriteByte('[')
	for i, c := range calls {
		if i > 0 {
			lists.WriteByte(',')
		}
		lists.WriteByte('[')
		lists.Write(c.args.json)
		lists.WriteByte(']')
	}
	lists.WriteByte(']')
	return lists.String()
}
