package doctest_test

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// isInManual leaves out the pages of results, which programs write.
func isInManual(page string) bool { return path.Dir(page) == "docs" || path.Dir(page) == "docs/stores" }

// Words are counted as wc -w counts them, so code and tables count too.
func TestTheReadmeAndTheManualStayShort(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	manual := 0
	for page, text := range pages {
		if isInManual(page) && page != "docs/upgrading.md" {
			manual += len(strings.Fields(text))
		}
	}
	readme := len(strings.Fields(pages["README.md"]))
	assert.LessOrEqual(t, readme, 1000, "words in the README")
	assert.Positive(t, manual)
	assert.LessOrEqual(t, manual, 18000, "words in the manual")
}

func TestFewPassagesOutsideTablesAreBold(t *testing.T) {
	enterRoot(t)
	tableRow, bold := regexp.MustCompile(`(?m)^\|.*$`), regexp.MustCompile(`\*\*[^*]+\*\*`)
	var passages []string
	for page, text := range readPages(t) {
		if isInManual(page) || page == "README.md" {
			prose := tableRow.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
			passages = append(passages, bold.FindAllString(prose, -1)...)
		}
	}
	assert.LessOrEqual(t, len(passages), 30, passages)
}
