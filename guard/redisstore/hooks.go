package redisstore

import (
	"fmt"
	"slices"

	"github.com/holdfast-go/holdfast/guard"
)

// trialName stands in the key of the commands with which [engine.checkHooks] tries the hooks. A logging hook shows it.
const trialName = "holdfast/hook-check/not-sent"

// checkHooks refuses a client whose hooks would split or mix keys, or store a placeholder.
func (e *engine) checkHooks() error {
	key := e.prefix + keyStart + trialName + keyEnds[0]
	hooks := e.lanes.TryHooks(key, !e.hasPrefix)
	missesStore := hooks.ChangeOthers && slices.Contains(hooks.StoreKeys, key)
	e.sampleKey = key
	if len(hooks.StoreKeys) > 0 {
		e.sampleKey = hooks.StoreKeys[0]
	}

	switch {
	case hooks.PrintValues:
		return hookError(`replaces arguments by their printed text, so "<hidden>" would be stored for each value`,
			"let it change only keys, or give the store a client without it")
	case len(hooks.StoreKeys) > 1:
		return hookError("does not change all keys alike in EVAL, EVALSHA and pipelines, so a lock could have two holders",
			"let it change every key in both ProcessHook and ProcessPipelineHook, or use redisstore.Prefix on a client without it")
	case missesStore && !e.hasPrefix:
		return hookError("changes the keys of other commands but not those of the store, so applications would share their locks and values",
			`separate them with redisstore.Prefix, or pass redisstore.Prefix("") to leave the store's keys as they are`)
	}
	return nil
}

func hookError(fault, cure string) error {
	return fmt.Errorf("%w: New: a hook of the client %s; %s", guard.ErrInvalid, fault, cure)
}
