package fence

import (
	"bytes"
	"encoding/json"
)

// UnmarshalJSON reads a string with the text of [Grant.MarshalText]. It also reads the object with
// Name, Token and Owner that encoding/json made of a Grant in the first release, so that stored
// grants stay readable. After an error, and for null, g is unchanged.
func (g *Grant) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte(`"`)) {
		var text string
		if err := json.Unmarshal(data, &text); err != nil {
			return err
		}
		return g.UnmarshalText([]byte(text))
	}
	type grant Grant // This type has the fields without the methods.
	fields := grant(*g)
	if err := json.Unmarshal(data, &fields); err != nil {
		return err
	}
	*g = Grant(fields)
	return nil
}
