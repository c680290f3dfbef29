package flowfabric

// This file encrypts the values in a worker's commands, and decrypts those in the server's responses.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const className = `(?:[\w<>.[:^ascii:]]*\.)?([A-Za-z_<[:^ascii:]][\w<>[:^ascii:]]*)(?:: |(\n)|$)`

var (
	outerClass = regexp.MustCompile(`^` + className)
	innerClass = regexp.MustCompile(`^.*?: ` + className)
	stackStart = regexp.MustCompile(`\n(  File "|    at |caused by: |while handling: |also: )`)
)

// Decrypt returns the content of an encrypted value, error message or log entry that you have read in another way, such
// as with `ff logs`. It returns anything else as it is.
func (c *Client) Decrypt(stored []byte) ([]byte, error) { return c.codec.decrypt("value", stored) }

// encryptCommand returns a copy, because the command may be sent again.
func (r keyring) encryptCommand(runID string, plain *command) *command {
	if len(r.keys) == 0 {
		return plain
	}
	cmd := *plain
	if cmd.Definition = r.definitionHash(cmd.Definition); !r.encrypts {
		return &cmd
	}
	h := hints{limitBy: cmd.limitBy}
	switch {
	case cmd.Type == "start_child" || (cmd.Type == "expose" && cmd.StartedAfter != nil):
		h.comparedAs = strings.Join([]string{runID, cmd.Type, cmd.Name, cmd.Key}, "\x00")
	case cmd.Type == "emit" && cmd.Name == "":
		h.comparedAs = fmt.Sprint(runID, "\x00emit\x00", cmd.Position)
	case cmd.Type == "reject" && cmd.Message != "":
		cmd.Message = r.encryptText(cmd.Message)
	case cmd.Type == "log": // The ID is a hash of the text, which would let a reader confirm a guess.
		cmd.Text, cmd.ID = r.encryptText(cmd.Text)+"\n", r.keys[0].digest(runID+"\x00"+cmd.ID)
	}
	cmd.value, cmd.input = r.encrypt(cmd.value, h), r.encrypt(cmd.input, h)
	if cmd.values != nil {
		cmd.values, _ = mapArray(cmd.values, func(event []byte) ([]byte, error) { return r.encrypt(event, h), nil })
	}
	if e := cmd.Error; e != nil {
		details := e.Details
		if len(details) > maxMessageBytes { // They came from a child in another language.
			details = fmt.Appendf(nil, `"<%d bytes>"`, len(details))
		}
		cmd.Error = &wireError{Type: e.Type, Message: r.encryptText(e.Message), Details: r.encrypt(details, hints{})}
	}
	return &cmd
}

func (r keyring) encryptText(text string) string { return string(r.encrypt([]byte(text), hints{})) }

func (r keyring) decryptText(field string, text *string) error {
	plaintext, err := r.decrypt(field, []byte(*text))
	if err == nil {
		*text = string(plaintext)
	}
	return err
}

// decryptError also sets Original, which the server derives only from a plain message.
func (r keyring) decryptError(e *wireError) (err error) {
	if e == nil {
		return nil
	}
	stored := e.Message
	if err := r.decryptText("error", &e.Message); err != nil {
		return err
	}
	if e.Message != stored {
		e.Original = findOriginal(e.Type, e.Message)
	}
	e.Details, err = r.decrypt("error", e.Details)
	return err
}

// decryptFailure puts the reason for a failure to decrypt in place of the run's error. Reading a status needs no key.
func (r keyring) decryptFailure(run *wireRun) error {
	err := cmp.Or(r.decryptError(run.Error), r.decryptText("error", &run.Reason))
	if err != nil {
		run.Error, run.Reason = &wireError{Type: orZero(run.Error).Type, Message: err.Error()}, err.Error()
	}
	return err
}

func (r keyring) decryptStep(name string, value json.RawMessage, failure *wireError) (json.RawMessage, error) {
	const rejected = "Rejected: "
	decrypt := func(stored []byte) ([]byte, error) { return r.decrypt("step "+name, stored) }
	var text string
	switch err := r.decryptError(failure); {
	case err != nil || value == nil:
		return nil, err
	case strings.HasPrefix(name, "signals ") && bytes.HasPrefix(value, []byte("[")):
		return mapArray(value, decrypt)
	case strings.HasPrefix(name, "reply ") && json.Unmarshal(value, &text) == nil && strings.HasPrefix(text, rejected):
		reason, err := decrypt([]byte(text[len(rejected):]))
		return marshal(rejected + string(reason)), err
	}
	return decrypt(value)
}

// decryptInput knows that the server composes the input of a failure handler from the values of the failed run.
func (r keyring) decryptInput(task string, stored json.RawMessage) (json.RawMessage, error) {
	var run FailedRun
	if !strings.HasSuffix(task, handlerSuffix) || !bytes.Contains(stored, []byte("$jwe")) ||
		json.Unmarshal(stored, &run) != nil || run.RunID == "" {
		return r.decrypt("input", stored)
	}
	saved := &wireError{Type: run.ErrorType, Message: run.Message}
	input, err := r.decrypt("input", run.Input)
	// A damaged value may be why the run has failed, and must not stop its handler.
	for _, err := range []error{err, r.decryptError(saved)} {
		if missingKeyOf(err) != "" {
			return nil, err
		}
	}
	run.Input, run.ErrorType, run.Message = input, saved.failure().Type, saved.failure().Message
	return json.Marshal(run)
}

// record adds steps to the history. If one can't be decrypted, the invocation starts and delivers nothing more.
func (inv *invocation) record(reports ...wireStep) {
	for _, report := range reports {
		value, err := inv.worker.client.codec.decryptStep(report.Name, report.Value, report.Error)
		if err != nil {
			inv.endUndecryptable(err, new(report))
			continue
		}
		inv.noteDecrypted(report.Value)
		report.Value = value
		inv.history.record(report)
	}
}

func (inv *invocation) noteDecrypted(stored []byte) {
	if id := inv.worker.client.codec.keyIDOf(stored); id != "" && !slices.Contains(inv.provenKeys, id) {
		inv.provenKeys = append(inv.provenKeys, id)
	}
}

// endUndecryptable leaves the run for a worker that has the key, or fails it if the value is damaged. A damaged message
// is set aside instead if this worker's key is known to be right. s is nil unless the value is that of a step.
func (inv *invocation) endUndecryptable(err error, s *wireStep) {
	if inv.isEnding() {
		return
	}
	inv.failure = err
	inv.replay.note(VerdictUndecodable, "", err.Error())
	var wait stepID
	if s != nil && s.Kind == "signal" {
		wait = s.stepID
	}
	inv.endAtBoundary(forever, func() {
		switch {
		case missingKeyOf(err) != "":
			inv.end(OutcomeInterrupted, &command{Type: "reject", MissingKey: missingKeyOf(err)})
		case wait.Name != "" && slices.Contains(inv.provenKeys, inv.worker.client.codec.keyIDOf(s.Value)):
			inv.end(OutcomeFailed, &command{Type: "reject", stepID: wait, Message: err.Error()})
		default:
			failure := &wireError{Type: "DecryptionFailed", Message: err.Error()}
			inv.end(OutcomeFailed, &command{Type: "finish", stepID: wait, Error: failure, Final: true})
		}
	})
}

// compareInput compares a child's input with that of its earlier run, which the server can't do if only one of them is
// encrypted. It returns true if the command should be sent again.
func (inv *invocation) compareInput(cmd *command, stored json.RawMessage) bool {
	earlier, err := inv.worker.client.codec.decrypt("input of the child", stored)
	if err != nil {
		inv.endUndecryptable(err, nil)
		return false
	}
	if cmd.CompareInput = "different"; bytes.Equal(earlier, cmd.input) {
		cmd.CompareInput = "same"
	}
	return true
}

func missingKeyOf(err error) string {
	if problem, ok := errors.AsType[*DecryptionError](err); ok {
		return problem.MissingKey
	}
	return ""
}

// findOriginal removes the class name, the stack trace and the parents' prefixes, like src/op/child/original_error.c.
func findOriginal(kind, message string) *wireError {
	if found := outerClass.FindStringSubmatch(message); found != nil && found[1] == kind {
		for ; found != nil; found = innerClass.FindStringSubmatch(message) {
			if kind, message = found[1], found[2]+message[len(found[0]):]; kind != "StepFailed" {
				break
			}
		}
	}
	return &wireError{Type: kind, Message: stackStart.Split(message, 2)[0]}
}

func mapArray(array json.RawMessage, convert func([]byte) ([]byte, error)) (json.RawMessage, error) {
	var items []json.RawMessage
	err := json.Unmarshal(array, &items)
	converted := make([][]byte, len(items))
	for i := 0; i < len(items) && err == nil; i++ {
		converted[i], err = convert(items[i])
	}
	return jsonArray(converted), err
}
