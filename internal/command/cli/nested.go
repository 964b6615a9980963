package cli

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strconv"

	"github.com/holdfast-go/holdfast/guard"
)

// EnvHeld has the names and tokens of all locks around a command, as a URL's query.
const EnvHeld = "HOLDFAST_HELD"

// LocksAround returns the tokens of the locks that this process runs under, by name.
func LocksAround() url.Values {
	held, _ := url.ParseQuery(os.Getenv(EnvHeld))
	return held
}

// Around reports whether the holder is a holdfast that this one runs under. The token tells
// it from locks of the same name on other servers.
func Around(holder guard.State) bool {
	return slices.Contains(LocksAround()[holder.Name], strconv.FormatInt(int64(holder.Token), 10))
}

// NestedError says that waiting for the name would never end.
func NestedError(name guard.Name) error {
	return fmt.Errorf("%w: %q is held by the holdfast that runs this one, which would wait for itself", guard.ErrNested, name)
}

// RefuseNested returns [NestedError] if this process runs under the holder of the name.
func RefuseNested(ctx context.Context, name guard.Name) error {
	if LocksAround().Has(name.String()) {
		if holder, held, _ := guard.Holder(ctx, name); held && Around(holder) {
			return NestedError(name)
		}
	}
	return nil
}
