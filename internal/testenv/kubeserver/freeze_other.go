//go:build !unix

package kubeserver

import "errors"

func (*process) setFrozen(bool) error { return errors.ErrUnsupported }
