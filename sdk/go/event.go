package flowfabric

import (
	"cmp"
	"context"
	"strings"
)

const subjectTag = "ff.subject"

func checkSubject(subject string) error {
	if strings.ContainsFunc(subject, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return invalid("Subject", "must not contain control characters, but is %.40q", subject)
	}
	return checkText("Subject", subject, 0, 256)
}

// subjectOf returns the subject of a run. A value that cannot be a subject is a plain tag.
func subjectOf(tags map[string]string) string {
	if subject := tags[subjectTag]; checkSubject(subject) == nil {
		return subject
	}
	return ""
}

// Event names a published event with a value of type T. One event can start tasks, cancel runs and wake listeners. See
// On and CancelOn in [TaskOptions].
type Event[T any] string

// PublishOptions configures the publication of an event.
type PublishOptions struct {
	Subject string // what the event is about, such as "user-7"
	Key     string // publishing the same name, subject and key again returns the first event
}

// Publish stores an event and returns its ID, whether or not it has receivers. The options may be nil. In a step,
// use the step's idempotency key as the Key.
func (e Event[T]) Publish(ctx context.Context, client *Client, value T, options *PublishOptions) (id string, err error) {
	o := orZero(options)
	data, err := client.codec.encodeStored("value", &value, maxMessageValue, nil)
	err = cmp.Or(err, checkText("name", string(e), 1, 128),
		checkText("Subject", o.Subject, 0, 256), checkText("Key", o.Key, 0, 256))
	if err != nil {
		return "", err
	}
	fields := map[string]any{"name": string(e), "subject": o.Subject, "key": o.Key, "request_id": newRequestID()}
	if inv := scopeOf(ctx).inv; inv != nil && inv.worker.client == client {
		fields["run"] = inv.claim.Run
	}
	result, err := sendOnce(ctx, "publish "+string(e)+" "+o.Subject, o.Key, &value, func() (result callResult, err error) {
		activity := &Activity{Kind: ActivitySubmit, Event: string(e)}
		err = client.observe(ctx, activity, func(ctx context.Context) error {
			fields["trace"] = cmp.Or(activity.TraceParents...)
			body := withField(marshalFields(fields), "value", data)
			return client.call(ctx, request{path: "/v1/publish", body: body}, &result)
		})
		return result, err
	})
	return result.ID, err
}

// Listen returns the oldest event with this name and the run's subject that the run hasn't taken yet, and waits for one
// if necessary. It considers all events that were published since the run was created.
//
// The options are [WithKey], [WithSubject] and [WithTimeout], with which it can return [ErrTimeout].
func (e Event[T]) Listen(ctx context.Context, options ...Option) (value T, err error) {
	o, err := applyOptions(options, "WithTimeout", "WithSubject")
	if err = cmp.Or(err, checkText("name", string(e), 1, 128)); err != nil {
		return value, err
	}
	cmd := &command{Type: "wait", Event: string(e), Subject: o.subject, DurationMS: o.timeoutMS()}
	return await[T](ctx, commandOperation("signal", prefixedName("event", string(e), 122), o.key, cmd))
}

// WithSubject makes [Event.Listen] wait for this subject instead of the run's.
func WithSubject(subject string) Option {
	return Option{"WithSubject", func(o *callOptions) error {
		o.subject = &subject
		return checkText("WithSubject", subject, 0, 256)
	}}
}

// listenSubject returns the subject that a Listen waits for, which defaults to that of the run.
func (inv *invocation) listenSubject(op *operation) string {
	return *cmp.Or(op.commandFor(op.steps[0]).Subject, new(subjectOf(inv.claim.Tags)))
}
