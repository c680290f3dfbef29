package flowfabric

// This file decodes the frequent fields of the frequent responses without reflection. All other fields go to
// encoding/json, so a new field needs no change here.

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
)

// workerResponse is the response to a claim or to commands.
type workerResponse struct {
	Results []commandResult `json:"results"`
	Runs    []*claimedRun   `json:"runs"`
	size    int             // the expected number of results
}

type submitResponse struct {
	Runs []submissionResult `json:"runs"`
	size int                // the expected number of runs
}

func decodeResponse(body []byte, response any) error {
	switch response := response.(type) {
	case *workerResponse:
		if scanResponse(body, response, (*workerResponse).scanField) {
			return nil
		}
	case *submitResponse:
		if scanResponse(body, response, (*submitResponse).scanField) {
			return nil
		}
	}
	return json.Unmarshal(body, response)
}

// A fieldScanner consumes the value of a field, or returns false if it doesn't know the field.
type fieldScanner[T any] func(target *T, s *scanner, name []byte) bool

func (r *workerResponse) scanField(s *scanner, name []byte) bool {
	switch string(name) {
	case "results":
		r.Results = scanObjects(s, r.size, (*commandResult).scanField)
	case "runs":
		s.sequence('[', ']', func() { r.Runs = append(r.Runs, scanObject(s, new(claimedRun), (*claimedRun).scanField)) })
	default:
		return false
	}
	return true
}

func (c *claimedRun) scanField(s *scanner, name []byte) bool {
	switch string(name) {
	case "run":
		c.Run = s.text()
	case "lease":
		c.Lease = s.text()
	case "task":
		c.Task = s.text()
	case "queue":
		c.Queue = s.text()
	case "key":
		c.Key = s.text()
	case "definition":
		c.Definition = s.text()
	case "current_definition":
		c.CurrentDefinition = s.text()
	case "idempotency_prefix":
		c.IdempotencyPrefix = s.text()
	case "created_at":
		c.CreatedAt = s.integer()
	case "retries":
		c.Retries = int(s.integer())
	case "retries_left":
		c.RetriesLeft = int(s.integer())
	case "input":
		c.Input = bytes.Clone(bytes.Trim(s.value(), " \t\r\n"))
		s.require(json.Valid(c.Input))
	default:
		return false
	}
	return true
}

func (r *commandResult) scanField(s *scanner, name []byte) bool {
	switch string(name) {
	case "state":
		r.State = s.text()
	case "saved":
		r.Saved = s.boolean()
	case "step":
		r.Step = scanObject(s, new(wireStep), (*wireStep).scanField)
	default:
		return false
	}
	return true
}

func (s *wireStep) scanField(from *scanner, name []byte) bool {
	switch string(name) {
	case "name":
		s.Name = from.text()
	case "kind":
		s.Kind = from.text()
	case "state":
		s.State = from.text()
	case "seq":
		s.Seq = int(from.integer())
	default:
		return false
	}
	return true
}

func (r *submitResponse) scanField(s *scanner, name []byte) bool {
	if string(name) != "runs" {
		return false
	}
	r.Runs = scanObjects(s, r.size, (*submissionResult).scanField)
	return true
}

func (r *submissionResult) scanField(s *scanner, name []byte) bool {
	switch string(name) {
	case "id":
		r.ID = s.text()
	case "status":
		r.Status = s.text()
	case "state":
		s.text()
	case "created":
		r.Created = s.boolean()
	default:
		return false
	}
	return true
}

// scanResponse returns false, and leaves the target unchanged, unless the body is compact JSON of the expected shape.
func scanResponse[T any](body []byte, target *T, scanField fieldScanner[T]) bool {
	s, scanned := &scanner{rest: bytes.TrimSuffix(body, []byte("\n"))}, *target
	if scanObject(s, &scanned, scanField); s.hasFailed || len(s.rest) > 0 {
		return false
	}
	*target = scanned
	return true
}

func scanObjects[T any](s *scanner, size int, scanField fieldScanner[T]) []T {
	items := make([]T, 0, size)
	s.sequence('[', ']', func() {
		items = append(items, *new(T))
		scanObject(s, &items[len(items)-1], scanField)
	})
	return items
}

func scanObject[T any](s *scanner, target *T, scanField fieldScanner[T]) *T {
	var others []byte
	s.sequence('{', '}', func() {
		start := s.rest
		name := s.quoted()
		if s.require(s.skip(':')) && !scanField(target, s, name) {
			s.value()
			others = append(append(others, ','), start[:len(start)-len(s.rest)]...)
		}
	})
	if others != nil {
		others[0] = '{'
		s.require(json.Unmarshal(append(others, '}'), target) == nil)
	}
	return target
}

type scanner struct {
	rest      []byte
	hasFailed bool
}

func (s *scanner) require(isValid bool) bool {
	if !isValid {
		s.rest, s.hasFailed = nil, true
	}
	return isValid
}

func (s *scanner) skip(char byte) bool {
	isNext := len(s.rest) > 0 && s.rest[0] == char
	if isNext {
		s.rest = s.rest[1:]
	}
	return isNext
}

func (s *scanner) sequence(opening, closing byte, scanItem func()) {
	if !s.require(s.skip(opening)) || s.skip(closing) {
		return
	}
	for scanItem(); s.skip(','); {
		scanItem()
	}
	s.require(s.skip(closing))
}

// quoted consumes a string, and returns the bytes between its quotes.
func (s *scanner) quoted() []byte {
	s.require(s.skip('"'))
	for i, rest := 0, s.rest; i < len(rest); i++ {
		if rest[i] == '\\' {
			i++
		} else if rest[i] == '"' {
			s.rest = rest[i+1:]
			return rest[:i]
		}
	}
	s.require(false)
	return nil
}

// value consumes any value without validating it.
func (s *scanner) value() []byte {
	start := s.rest
	for depth := 0; len(s.rest) > 0; {
		switch char := s.rest[0]; {
		case char == '"':
			s.quoted()
			continue
		case depth == 0 && (char == ',' || char == '}'):
			return start[:len(start)-len(s.rest)]
		case char == '{' || char == '[':
			depth++
		case char == '}' || char == ']':
			depth--
		}
		s.rest = s.rest[1:]
	}
	s.require(false)
	return nil
}

// text handles ASCII and the newlines of an idempotency prefix, and passes other strings to encoding/json.
func (s *scanner) text() string {
	raw, text := s.quoted(), make([]byte, 0, 128)
	for i := 0; i < len(raw); i++ {
		switch char := raw[i]; {
		case char >= ' ' && char <= '~' && char != '\\':
			text = append(text, char)
		case char == '\\' && raw[i+1] == 'n':
			text, i = append(text, '\n'), i+1
		default:
			var decoded string
			s.require(json.Unmarshal(slices.Concat([]byte(`"`), raw, []byte(`"`)), &decoded) == nil)
			return decoded
		}
	}
	return string(text)
}

func (s *scanner) boolean() bool {
	value := string(s.value())
	s.require(value == "true" || value == "false")
	return value == "true"
}

func (s *scanner) integer() int64 {
	digits := s.value()
	number, err := strconv.ParseInt(string(digits), 10, 64)
	s.require(err == nil && json.Valid(digits))
	return number
}
