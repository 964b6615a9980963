package doctest_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const repositoryURL = "https://github.com/holdfast-go/holdfast/blob/main/"

var (
	codeBlock   = regexp.MustCompile("(?ms)^ *```([^\n]*)\n(.*?)^ *```$")
	inlineCode  = regexp.MustCompile("`[^`]*`")
	link        = regexp.MustCompile(`(?:\]\(|src="|srcset=")([^)"]+)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// readPages returns the text of each Markdown file by its path.
func readPages(t *testing.T) map[string]string {
	pages := readFiles(t, ".md")
	require.Contains(t, pages, "README.md")
	return pages
}

// readFiles returns the text of each file with that extension by its path.
func readFiles(t *testing.T, extension string) map[string]string {
	t.Helper()
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case path.Ext(name) != extension:
			return nil
		}
		text, err := os.ReadFile(name)
		files[name] = string(text)
		return err
	}))
	return files
}

// anchors returns the fragments that GitHub makes of a page's headings.
func anchors(text string) (all []string) {
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(text, ""), -1) {
		all = append(all, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-"))
	}
	return all
}

func TestLinksLeadToFilesAndHeadings(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	for page, text := range pages {
		prose := inlineCode.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
		for _, m := range link.FindAllStringSubmatch(prose, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			file, anchor, hasAnchor := strings.Cut(m[1], "#")
			target := page
			if file != "" {
				target = path.Join(path.Dir(page), file)
			}
			_, err := os.Stat(target)
			if assert.NoError(t, err, "%s links to %s", page, m[1]) && hasAnchor {
				assert.Contains(t, anchors(pages[target]), anchor, "%s links to %s", page, m[1])
			}
		}
	}
}

// A comment links to the manual by a whole URL, since pkg.go.dev has no relative links.
func TestLinksInCommentsLeadToFilesAndHeadings(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	linkInComment := regexp.MustCompile(`(?m)^\s*//.*` + regexp.QuoteMeta(repositoryURL) + `(\S+)$`)
	found := 0
	for source, text := range readFiles(t, ".go") {
		for _, m := range linkInComment.FindAllStringSubmatch(text, -1) {
			found++
			file, anchor, hasAnchor := strings.Cut(m[1], "#")
			if assert.FileExists(t, file, "%s links to %s", source, m[1]) && hasAnchor {
				assert.Contains(t, anchors(pages[file]), anchor, "%s links to %s", source, m[1])
			}
		}
	}
	assert.NotZero(t, found)
}

func TestReadmeLinksToEveryPageOfTheManual(t *testing.T) {
	enterRoot(t)
	pages := readPages(t)
	var missing []string
	for page := range pages {
		if strings.HasPrefix(page, "docs/") && !strings.Contains(pages["README.md"], "]("+page) {
			missing = append(missing, page)
		}
	}
	assert.Empty(t, missing)
}
