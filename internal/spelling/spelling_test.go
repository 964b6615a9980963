package spelling_test

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/spelling"
)

const uuid = "7c1e5b0a-93df-4a6b-8c2d-0f4e6a8b1d3f"

func readingsOf(text string) (usual []string) {
	for _, reading := range spelling.Readings {
		usual = append(usual, reading(text))
	}
	return slices.Compact(usual)
}

func TestEachReadingIsCloserToTheUsualFormThanItsText(t *testing.T) {
	digits := strings.Repeat("12345678", 4)
	for text, want := range map[string]int{"42": 0, "ann": 0, uuid: 0, "042": 1, strings.ToUpper(uuid): 1, digits: 1, "0" + digits: 2} {
		assert.Equal(t, want, spelling.Distance(text), text)
	}
}

func TestEachSpellingHasTheUsualForm(t *testing.T) {
	for usual, spellings := range map[string][]string{
		"42":  {"42", "042", "+42", "+0042", " 42", "42\t", strings.Repeat("0", 100) + "42"},
		"-42": {"-42", "-042", " -42"},
		"0":   {"0", "00", "-0", "+0"},
		uuid: {
			uuid, strings.ToUpper(uuid), strings.ReplaceAll(uuid, "-", ""), "{" + uuid + "}", "URN:uuid:" + uuid, `"` + uuid + `"`,
			"{7c1e-5b0a-93df-4a6b-8c2d-0f4e-6a8b-1d3f}", "7c1e-5b0a93df-4a6b-8c2d-0f4e6a8b1d3f", " " + uuid,
		},
	} {
		for _, text := range spellings {
			assert.Equal(t, []string{usual}, readingsOf(text), "%q", text)
		}
	}
}

func TestOtherTextStaysAsItIs(t *testing.T) {
	for _, text := range []string{
		"", " ", "+", "-", "--42", "-+42", "4 2", "042a", "0x2a", "04.2", "٠٤٢", "Report", " report",
		strings.ToUpper(uuid[1:]), strings.ToUpper(uuid) + "-1", "ORDER-" + uuid, strings.Repeat("AB", 32),
	} {
		assert.Equal(t, []string{text}, readingsOf(text))
	}
}

func TestThirtyTwoDecimalDigitsAreBothANumberAndAUUID(t *testing.T) {
	assert.Equal(t, []string{"00000000-0000-0000-0000-000000000042", "42"}, readingsOf(fmt.Sprintf("%032d", 42)))
}

func TestTheUsualFormOfANumberIsThatOfMathBig(t *testing.T) {
	const alphabet = "+-000123456789"
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		text := make([]byte, 1+random.IntN(6))
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		want := string(text)
		if n, isNumber := new(big.Int).SetString(want, 10); isNumber {
			want = n.String()
		}
		assert.Equal(t, []string{want}, readingsOf(string(text)), "%s", text)
	}
}
