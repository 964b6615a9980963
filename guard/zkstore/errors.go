package zkstore

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/go-zookeeper/zk"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// except drops an error that is an answer.
func except(err error, answers ...error) error {
	if slices.Contains(answers, err) {
		return nil
	}
	return err
}

// explain says what to do about the failure of a request for a child of the root.
func (b *backend) explain(err error, child string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, zk.ErrNoNode):
		return fmt.Errorf("%w: zkstore: the root %s does not exist; create it: %w", casstore.ErrSetup, b.root, err)
	case errors.Is(err, zk.ErrNoAuth):
		return fmt.Errorf("%w: zkstore: a request for %s is denied; check the user and password of AddAuth or Digest, and the ACLs of the root and of all nodes below it: %w",
			casstore.ErrSetup, path.Join(b.root, child), err)
	case errors.Is(err, zk.ErrInvalidACL):
		return fmt.Errorf("%w: zkstore: the server refuses the ACL; zk.AuthACL needs AddAuth first: %w", casstore.ErrSetup, err)
	}
	return fmt.Errorf("zkstore: %w", err)
}
