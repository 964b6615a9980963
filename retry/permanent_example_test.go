package retry_test

import (
	"errors"
	"fmt"

	"github.com/cenkalti/backoff/v4"

	"github.com/holdfast-go/holdfast/retry"
)

// IsPermanent asks the error itself. To find the wrapper of the function Permanent, use errors.As.
func ExampleIsPermanent() {
	err := retry.Permanent(errors.New("card declined"))
	_, wrapped := errors.AsType[*backoff.PermanentError](err)
	fmt.Println(retry.IsPermanent(err), wrapped)
	// Output: false true
}
