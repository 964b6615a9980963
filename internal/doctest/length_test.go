package doctest_test

import (
	"maps"
	"path"
	"regexp"
	"slices"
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

// A reader of go doc meets the package comment first, so these packages keep their exact rules on a page beside the code.
var packagesWithRules = []string{"guard", "guard/job", "guard/redisstore", "middleware/grpcguard", "middleware/httpguard"}

func TestTheMainPackageCommentsAreShortAndNameTheirRules(t *testing.T) {
	enterRoot(t)
	sources := readFiles(t, ".go")
	for _, dir := range packagesWithRules {
		comment := sources[dir+"/doc.go"]
		assert.LessOrEqual(t, len(strings.Fields(comment)), 900, "words in the comment of %s", dir)
		assert.Contains(t, comment, repositoryURL+dir+"/rules.md")
	}
}

func TestAllPackageCommentsAndRulesStayShort(t *testing.T) {
	enterRoot(t)
	files := readFiles(t, ".go")
	maps.Copy(files, readPages(t))
	words := 0
	for name, text := range files {
		isPublic := !slices.Contains(strings.Split(name, "/"), "internal")
		if isPublic && slices.Contains([]string{"doc.go", "rules.md"}, path.Base(name)) {
			words += len(strings.Fields(text))
		}
	}
	assert.Positive(t, words)
	assert.LessOrEqual(t, words, 17000, "words in doc.go and rules.md")
}
