package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

var errDeclined = errors.New("card declined")

// charge stands for the call of a payment provider.
func charge(ctx context.Context, card string) error {
	fmt.Println("payment began")
	if card == "expired" {
		return errDeclined
	}
	select {
	case <-time.After(time.Second):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
