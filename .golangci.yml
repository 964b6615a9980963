# Every linter is on unless a reason is given.
version: "2"

run:
  timeout: 45m # with a cold cache, beside tests that take precedence
  allow-parallel-runners: true # two terminals may lint at once

linters:
  default: all
  disable:
    # other people's layout: gofmt decides here
    - decorder # types stand beside the functions that use them
    - embeddedstructfieldcheck # a layer embeds what it wraps; one blank line more says nothing
    - funcorder # order follows the story, public before private is not it
    - lll # gofmt does not wrap, and a URL cannot
    - nlreturn # blank lines separate ideas, not statements
    - noinlineerr # if err := f(); err != nil keeps err small
    - tagalign # gofmt aligns what needs it
    - whitespace # see nlreturn
    - wsl_v5 # see nlreturn
    - wsl # replaced by wsl_v5
    # size and shape, judged by readers; gocognit is the one measure kept
    - cyclop # gocognit counts nesting, which is what hurts
    - funlen # a table of cases is long and simple
    - gocyclo # see cyclop
    - interfacebloat # the interfaces have three methods
    - maintidx # see cyclop
    - nestif # see cyclop
    - dupl # lock kinds and test rows are alike on purpose
    # names
    - dupword # lists of arguments repeat words rightly, in code and in the comment above it
    - goprintffuncname # warn, step and refuse need no f, and vet knows them all the same
    - varnamelen # a short scope takes a short name
    - nonamedreturns # two results of one type need names in the signature
    - goconst # a string used three times in a message is no constant
    - mnd # durations and limits are named; powers and percentages need no name
    # design this library has chosen otherwise
    - containedctx # one call's state spans goroutines and holds that call's ctx
    - contextcheck # a release must outlive its caller's ctx: context.WithoutCancel
    - depguard # internal/lab/repo/firewall is the import table
    - fatcontext # observers hand their contexts on in a loop, and that is the point
    - exhaustive # a switch over some states leaves the others alone
    - err113 # an error made with errors.New at the place is fine when nobody can act on it
    - exhaustruct_v5 # the zero value of a field is a value
    - exhaustruct # replaced by exhaustruct_v5
    - forbidigo # nothing to forbid beyond what the other linters know
    - forcetypeassert # an assertion that cannot fail should panic if it does
    - gochecknoglobals # scripts, sentinels and tables are package variables
    - gomodguard_v2 # internal/lab/repo/firewall is the import table
    - gomodguard # replaced by gomodguard_v2
    - ireturn # Store and Observer are interfaces on purpose
    - nilnil # a zero answer without an error is documented where it occurs
    - perfsprint # a benchmark says where fmt costs too much
    - prealloc # a benchmark says where growing a slice matters
    - musttag # JSON is between our own processes, or has the names that others gave
    - wrapcheck # an error is wrapped once per layer, not once per call
    # tests
    - paralleltest # servers and synctest bubbles share two cores; parallel tests measure each other
    - tparallel # see paralleltest
    - testableexamples # an example of a server or of a signature has no output
    # things that do not occur here
    - arangolint # no ArangoDB
    - clickhouselint # no ClickHouse
    - ginkgolinter # no Ginkgo
    - goheader # LICENSE speaks for every file
    - gosmopolitan # no translations
    - promlinter # no Prometheus client
    - tagliatelle # JSON names are given by others' formats
    - unqueryvet # SQL in tests may select everything
    - zerologlint # no zerolog
  settings:
    gocognit:
      min-complexity: 30 # the default; a function above it has two jobs
    godoclint:
      enable: [no-unused-link]
    gomoddirectives:
      replace-local: true # modules of the repository's own use the code beside them
    gosec:
      excludes:
        - G104 # errcheck does this
        - G115 # conversions between integers: what comes from outside is checked where it comes in
        - G204 # the command line tool and the tests start the programs they are told to
        - G304 # the same for files
        - G702 # see G204
        - G703 # see G304
        - G301 # see G306
        - G306 # a report is for everybody to read
        - G404 # jitter and test ports need no secrecy; owners come from crypto/rand
    staticcheck:
      checks:
        - all
        - -ST1000 # revive and godoclint look after doc comments and names
        - -ST1003
        - -ST1016 # recvcheck
        - -ST1020
        - -ST1021
        - -ST1022
        - -QF* # suggestions for an editor, not faults
    testifylint:
      disable:
        - float-compare # allocations are counted in floats, and compared exactly
        - require-error # assert goes on where the rest of the answer helps to understand
    thelper: # Helper() matters where the helper itself fails the test; t is the name, test or benchmark
      test: {begin: false}
      fuzz: {begin: false}
      benchmark: {begin: false, name: false}
      tb: {begin: false, name: false}
  exclusions:
    presets:
      - std-error-handling # Close after reading, printing to a terminal
    rules:
      - linters: [noctx] # tests and the command line tool end what they start by rules of their own
        path: (^internal/|^cmd/|_test\.go$)
      - linters: [errcheck, gosec, gocognit] # a test that drops an error looks at what it left behind; its input is its own; a table reads on
        path: _test\.go$
      - linters: [testifylint] # what is asked in a lock's own function runs on the goroutine that called it
        path: /timing/
        text: "^go-require"
      - linters: [gochecknoinits, unparam] # a fake and a helper take what the next test will need
        path: _test\.go$
      - linters: [revive] # a fake names the parameters that it ignores, as the interface does
        path: _test\.go$
        text: "^unused-parameter"
      - linters: [gocritic] # an example shows the closure that a reader will write
        path: example_test\.go$
        text: "^unlambda"

formatters:
  enable: [gofmt]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
