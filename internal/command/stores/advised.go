package stores

import (
	"slices"
	"strings"

	"github.com/holdfast-go/holdfast/internal/advice"
	"github.com/holdfast-go/holdfast/internal/command/cli"
)

// Args returns the flags that select the same store, as pairs of name and value. They contain no password.
func (c *Config) Args() (args [][2]string) {
	for _, u := range c.URLs {
		args = append(args, [2]string{"store", c.withoutPassword(u)})
	}
	args = append(args, [2]string{"prefix", cli.MaskAddress(c.Prefix)}, [2]string{"schema", c.Schema})
	for _, file := range c.Files.flags() {
		args = append(args, [2]string{file.name, *file.path})
	}
	return slices.DeleteFunc(args, func(arg [2]string) bool { return arg[1] == "" })
}

// advise makes the commands that this process advises reach the same store. A URL from the environment is not
// repeated, since the variable still has the password that a flag would have to leave out.
func (c *Config) advise(d *kind) {
	var flags []string
	for _, arg := range c.Args() {
		flags = append(flags, "--"+arg[0]+" "+cli.Quote(arg[1]))
	}
	if d.namespace == "prefix" && c.Prefix == "" && Variable("prefix") != "" { // An empty flag has overridden it.
		flags = append(flags, "--prefix ''")
	}
	cli.Reveal(strings.Join(flags, " "))
	advice.ForStore(flags)
}

// withoutPassword returns a URL as it was typed, with the word PASSWORD in place of each password.
func (c *Config) withoutPassword(text string) string {
	a, err := parseAddress(text)
	if err != nil { // Any part of it may belong to the password.
		return "URL"
	}
	location, query, hasQuery := strings.Cut(text, "?")
	if a.login != "" {
		location = strings.Replace(location, a.login+"@", c.publicLogin(a)+"@", 1)
	}
	if !hasQuery {
		return location
	}
	pairs := strings.Split(query, "&")
	for i, pair := range pairs {
		if key, _, _ := strings.Cut(pair, "="); isPassword(key) {
			pairs[i] = key + "=PASSWORD"
		}
	}
	return location + "?" + strings.Join(pairs, "&")
}

// publicLogin returns what may be shown before the "@" of a URL.
func (c *Config) publicLogin(a Address) string {
	user, _, hasColon := strings.Cut(a.login, ":")
	passwordElsewhere := c.Files.Password+c.Files.SentinelPassword != "" || slices.ContainsFunc(a.keys, isPassword)
	switch {
	case a.Password != "":
		return user + ":PASSWORD"
	case a.driver.name == redisDriver && !hasColon && !passwordElsewhere: // redis-cli reads redis://WORD@host as a password.
		return "USER"
	}
	return a.login
}
