package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"strconv"
	"strings"
)

// safeDigits is how many decimal digits every float64 keeps.
const safeDigits = 15

// isRoundedInteger reports whether v is an integer that no float64 equals.
func isRoundedInteger(v reflect.Value) bool {
	switch {
	case v.CanInt():
		return isRounded(strconv.FormatInt(v.Int(), 10))
	case v.CanUint():
		return isRounded(strconv.FormatUint(v.Uint(), 10))
	}
	return false
}

// hasRoundedNumber reports whether a reader that takes the numbers of a JSON text as float64 would lose a digit.
func hasRoundedNumber(text []byte) bool {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return false
		}
		if n, isNumber := token.(json.Number); isNumber && isRounded(n.String()) {
			return true
		}
	}
}

// isRounded reports whether a decimal number has a digit that its float64 lacks. A number with an exponent was a
// floating-point number before.
func isRounded(number string) bool {
	if len(number) <= safeDigits || strings.ContainsAny(number, "eE") {
		return false
	}
	exact, _ := new(big.Rat).SetString(number)
	decimals, _ := exact.FloatPrec()
	nearest, _ := exact.Float64()
	return strconv.FormatFloat(nearest, 'f', decimals, 64) != exact.FloatString(decimals)
}
