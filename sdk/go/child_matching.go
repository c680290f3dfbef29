package flowfabric

// This file matches the inputs of RunChildren to the children that an earlier invocation has started, if the list has
// changed since then.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// changeablePrefix starts the digests of a run whose retry is expected to change the inputs.
const changeablePrefix = "may change:"

// A childGroup is one call of RunChildren.
type childGroup struct {
	name, scope string
	items       []*command
	keys        []string            // of each item, followed by those of the started children that the list omits
	commands    map[string]*command // by key
	digest      string
}

type startedChild struct {
	Key          string          `json:"key"`
	Task         string          `json:"task"`
	Input        json.RawMessage `json:"input"`
	InputUnknown bool            `json:"input_unknown"`
}

func (g *childGroup) matchByIndex(inv *invocation) {
	hash := sha256.New()
	g.commands = make(map[string]*command, len(g.items))
	for i, item := range g.items {
		g.keys = append(g.keys, childKey(g.scope, i))
		g.commands[g.keys[i]] = item
		hash.Write(item.input)
		hash.Write([]byte{'\n'})
	}
	g.digest = inv.worker.client.codec.inputsDigest(inv.claim.Run, len(g.items), hash.Sum(nil))
}

// orderedKeys starts with the same key in every invocation, because that key identifies the group in a cancellation.
func (g *childGroup) orderedKeys() []string {
	if i := slices.Index(g.keys, childKey(g.scope, 0)); i > 0 {
		return slices.Concat(g.keys[i:i+1], g.keys[:i], g.keys[i+1:])
	}
	return g.keys
}

// isForeign reports whether another call has used the group's name with this index as its key.
func (g *childGroup) isForeign(s *step, index int) bool {
	return s != nil && (s.uses > 0 || s.InputsDigest == "" && index >= max(1, len(g.items)))
}

// matchChildren sets the group's keys. It takes the lock, and may wait for the server.
func (inv *invocation) matchChildren(ctx context.Context, g *childGroup) error {
	g.matchByIndex(inv)
	if inv.claim.History == nil && inv.claim.Retried == 0 {
		return nil
	}
	caller := currentGoroutine()
	if err := inv.enter(caller); err != nil {
		return err
	}
	size, hasChanged := inv.compareDigests(g)
	if !hasChanged || inv.replay != nil || ctx.Err() == context.Canceled {
		if hasChanged && inv.replay != nil {
			g.addStartedKeys(inv)
		}
		inv.mu.Unlock()
		return nil
	}
	started := inv.readChildren(g)
	if inv.isEnding() {
		inv.advance()
		inv.mu.Unlock()
		<-inv.ctx.Done()
		return inv.enter(caller)
	}
	defer inv.mu.Unlock()
	err := g.matchByInput(inv, started, size)
	if err != nil {
		inv.beginFailure(err)
		inv.advance()
	}
	return err
}

// compareDigests returns the length of the list that started the group, or zero if that is unknown.
func (inv *invocation) compareDigests(g *childGroup) (size int, hasChanged bool) {
	isComplete := true
	// Started keys have no gaps, unless a retry has cleared some.
	for i := range maxSteps {
		s := inv.history.steps[stepID{g.name, childKey(g.scope, i)}]
		switch {
		case i >= len(g.items) && (s == nil || g.isForeign(s, i)):
			return size, hasChanged || inv.claim.Retried > 0 && (!isComplete || i < size || i == 0)
		case s == nil:
			isComplete = false
		case strings.HasPrefix(s.InputsDigest, changeablePrefix):
			return 0, false
		case s.Child != "" && s.uses == 0:
			size, hasChanged = max(size, sizeInDigest(s.InputsDigest)), hasChanged || s.InputsDigest != g.digest
		}
	}
	return size, hasChanged
}

func sizeInDigest(digest string) int {
	parts := strings.Split(digest, ":")
	if len(parts) < 3 {
		return 0
	}
	size, _ := strconv.Atoi(parts[len(parts)-2])
	return size
}

// addStartedKeys lets a check, which can't read the children, use all their steps.
func (g *childGroup) addStartedKeys(inv *invocation) {
	for {
		key := childKey(g.scope, len(g.keys))
		if s := inv.history.steps[stepID{g.name, key}]; s == nil || g.isForeign(s, len(g.keys)) {
			return
		}
		g.keys = append(g.keys, key)
	}
}

// readChildren returns the group's children in the order of their indexes, or starts to end the invocation. It releases
// the lock while it waits.
func (inv *invocation) readChildren(g *childGroup) (started []startedChild) {
	var all []startedChild
	for more := true; more && !inv.isEnding(); {
		results := make(chan *commandResult, 1)
		inv.post(&command{Type: "read_children", Name: g.name, Position: len(all)},
			func(result *commandResult) { results <- result })
		inv.mu.Unlock()
		result := <-results
		inv.mu.Lock()
		if all, more = append(all, result.Children...), result.More; result.Error != nil {
			inv.release(releaseDelay)
		}
	}
	byKey := make(map[string]startedChild, len(all))
	for _, child := range all {
		byKey[child.Key] = child
	}
	for i := 0; i < maxSteps && len(started) < len(all); i++ {
		key := childKey(g.scope, i)
		child, ok := byKey[key]
		if !ok || g.isForeign(inv.history.steps[stepID{g.name, key}], i) {
			continue
		}
		var err error
		if child.Input, err = inv.worker.client.codec.decrypt("input of the child", child.Input); err != nil {
			inv.endUndecryptable(err, nil)
		}
		started = append(started, child)
	}
	return started
}

func (g *childGroup) matchByInput(inv *invocation, started []startedChild, size int) error {
	indexKeys := g.keys
	g.keys = make([]string, len(g.items))
	unmatched := g.matchEqualInputs(started)
	stepOf := func(key string) *step { return inv.history.steps[stepID{g.name, key}] } // nil if a retry has cleared it
	resumesChild := slices.ContainsFunc(g.keys, func(key string) bool { return key != "" && stepOf(key) == nil })
	unmatched = g.matchChangedFields(unmatched, func(child startedChild) bool { return stepOf(child.Key) != nil })
	unmatched = g.assignLeftovers(unmatched, indexKeys, func(child startedChild) bool { return child.InputUnknown })
	newItems := len(filter(g.keys, func(key string) bool { return key == "" }))
	// In a retry, a list of pending rows omits the completed rows and may have new ones. Unless it also has a failed row,
	// its inputs may just differ in every invocation, and each replay would start the whole list again.
	hasNotCompleted := func(child startedChild) bool { return orZero(stepOf(child.Key)).State != "completed" }
	if resumesChild && !slices.ContainsFunc(unmatched, hasNotCompleted) {
		size = max(size, len(started)+newItems)
	}
	if len(unmatched) > 0 && len(started)+newItems > size && (newItems > 0 || size > 0) {
		// An operator may have corrected the inputs of failed children before a retry cleared their steps. The new
		// inputs need other keys, because the server would resume those children.
		unmatched = filter(unmatched, func(child startedChild) bool { return stepOf(child.Key) != nil })
		if len(unmatched) > 0 && newItems > 0 && !inv.claim.Lenient {
			return invalid(g.name, "the input at index %d is new, and the list omits the input of the started child %q; "+
				"compute the inputs in a step, so that every invocation gets the same list", slices.Index(g.keys, ""), unmatched[0].Key)
		}
		unmatched = g.assignLeftovers(unmatched, indexKeys, func(startedChild) bool { return true })
	}
	g.assignUnusedKeys(inv, started)
	if len(unmatched) > 0 || !slices.Equal(g.keys, indexKeys) {
		keyID, _, _ := strings.Cut(g.digest, ":")
		g.digest = fmt.Sprintf("%s:%d:moved", keyID, cmp.Or(size, len(g.items)))
	}
	clear(g.commands)
	for i, item := range g.items {
		g.commands[g.keys[i]] = item
	}
	for _, child := range unmatched {
		if child.InputUnknown && stepOf(child.Key) == nil {
			continue // A retry has cleared its step, and it can't be started again.
		}
		g.keys = append(g.keys, child.Key)
		g.commands[child.Key] = &command{Type: "start_child", Task: child.Task, input: child.Input, Reopens: true}
	}
	return nil
}

// matchEqualInputs returns the children that no item matches.
func (g *childGroup) matchEqualInputs(started []startedChild) (unmatched []startedChild) {
	indexes := map[string][]int{}
	for i, item := range g.items {
		identity := childIdentity(item.Task, item.input)
		indexes[identity] = append(indexes[identity], i)
	}
	for _, child := range started {
		identity := childIdentity(child.Task, child.Input)
		if child.InputUnknown || len(indexes[identity]) == 0 {
			unmatched = append(unmatched, child)
		} else {
			g.keys[indexes[identity][0]], indexes[identity] = child.Key, indexes[identity][1:]
		}
	}
	return unmatched
}

// matchChangedFields matches eligible children to items that only add or remove fields, as after a deploy. It returns the
// children that remain.
func (g *childGroup) matchChangedFields(children []startedChild, isEligible func(startedChild) bool) []startedChild {
	itemFields := make([]inputFields, len(g.items))
	return filter(children, func(child startedChild) bool {
		if child.InputUnknown || !isEligible(child) {
			return true
		}
		fields := fieldsOfInput(child.Input)
		for i, item := range g.items {
			if g.keys[i] != "" || item.Task != child.Task {
				continue
			}
			if itemFields[i] == nil {
				itemFields[i] = fieldsOfInput(item.input)
			}
			if fields.differsOnlyInPaths(itemFields[i]) {
				g.keys[i] = child.Key
				return false
			}
		}
		return true
	})
}

// childIdentity ignores the order of fields and the spacing, which differ between SDKs.
func childIdentity(task string, input json.RawMessage) string {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(input))
	if decoder.UseNumber(); decoder.Decode(&value) == nil {
		input = marshal(value)
	}
	return task + "\x00" + string(input)
}

// assignLeftovers gives each eligible child an item without a key, preferably that of its own index. It returns the
// children that remain.
func (g *childGroup) assignLeftovers(children []startedChild, indexKeys []string, isEligible func(startedChild) bool) []startedChild {
	for _, candidates := range []func(startedChild) int{
		func(child startedChild) int { return slices.Index(indexKeys, child.Key) },
		func(startedChild) int { return slices.Index(g.keys, "") },
	} {
		children = filter(children, func(child startedChild) bool {
			if !isEligible(child) {
				return true
			}
			i := candidates(child)
			if i < 0 || g.keys[i] != "" {
				return true
			}
			g.keys[i] = child.Key
			return false
		})
	}
	return children
}

func (g *childGroup) assignUnusedKeys(inv *invocation, started []startedChild) {
	isTaken := make(map[string]bool, len(started))
	for _, child := range started {
		isTaken[child.Key] = true
	}
	next := 0
	for i := range g.keys {
		for ; g.keys[i] == ""; next++ {
			key := childKey(g.scope, next)
			// A group that was withdrawn has steps without children, which must keep their outcome.
			if s := inv.history.steps[stepID{g.name, key}]; !isTaken[key] && (s == nil || s.Child == "") {
				g.keys[i] = key
			}
		}
	}
}
