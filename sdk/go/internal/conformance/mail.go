package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"flowfabric"
)

// A letter is what the node "send" of a saga sends from outside steps.
type letter struct {
	Program string `json:"program"`
	Row     string `json:"row,omitempty"`
	At      int64  `json:"at"`
}

const (
	mailEvent  = flowfabric.Event[letter]("mail.requested")
	mailSignal = flowfabric.Signal[letter]("mail")
)

var (
	mail     = flowfabric.NewJob("mail", &flowfabric.TaskOptions{Queue: "sagas", On: []string{string(mailEvent)}}, deliver)
	mailbox  = flowfabric.NewJob("mailbox", &flowfabric.TaskOptions{Queue: "sagas"}, readMailbox)
	bulkMail = flowfabric.NewBatchTask("bulk_mail",
		flowfabric.BatchOptions{Size: 4, TaskOptions: flowfabric.TaskOptions{Queue: "sagas"}}, deliverBatch)
)

func deliver(ctx context.Context, l letter) error {
	(&sagaRun{RunInfo: flowfabric.CurrentRun(ctx), program: l.Program, top: "mail"}).note("deliver", l.Row)
	return nil
}

func readMailbox(ctx context.Context, _ letter) error {
	for key := 0; ; key++ {
		l, err := mailSignal.Wait(ctx, flowfabric.WithKey(key))
		if err == nil {
			err = flowfabric.Do(ctx, "deliver", func(ctx context.Context) error { return deliver(ctx, l) }, flowfabric.WithKey(key))
		}
		if err != nil {
			return err
		}
	}
}

func deliverBatch(ctx context.Context, letters []letter) ([]any, error) {
	if slices.ContainsFunc(letters, func(l letter) bool { return l.Row == "bad" }) {
		return nil, errors.New("invalid address")
	}
	for _, l := range letters {
		_ = deliver(ctx, l)
	}
	return make([]any, len(letters)), nil
}

// sendMail returns the IDs of the runs or events.
func sendMail(ctx context.Context, program string, n sagaNode) ([]string, error) {
	ids := []string{}
	var submissions []flowfabric.Submission[letter]
	for _, row := range n.Rows {
		l, options := letter{Program: program, Row: row}, &flowfabric.SubmitOptions{}
		if n.Stamped {
			l.At = time.Now().UnixMilli()
		}
		if n.Keyed {
			options.Key = program + "." + row
		}
		submissions = append(submissions, flowfabric.Submission[letter]{Input: l, Options: options})
	}
	if n.Via == "submit_many" {
		runs, err := mail.SubmitMany(ctx, client(), submissions)
		if err != nil {
			return nil, err
		}
		for _, run := range runs {
			ids = append(ids, run.ID())
		}
		return ids, nil
	}
	for _, submission := range submissions {
		id, err := sendLetter(ctx, n.Via, submission.Input, submission.Options.Key)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func sendLetter(ctx context.Context, via string, l letter, key string) (id string, err error) {
	var run *flowfabric.Run[struct{}]
	switch via {
	case "publish":
		return mailEvent.Publish(ctx, client(), l, &flowfabric.PublishOptions{Key: key})
	case "submit":
		run, err = mail.Submit(ctx, client(), l, &flowfabric.SubmitOptions{Key: key})
	case "signal":
		if run, err = mailbox.Find(ctx, client(), l.Program); err == nil {
			err = mailSignal.Send(ctx, run, l, &flowfabric.SignalOptions{Key: key})
		}
	default:
		signal := mailSignal.With(l)
		signal.Key = key
		run, err = mailbox.Submit(ctx, client(), letter{Program: l.Program}, &flowfabric.SubmitOptions{Key: l.Program, Signal: signal})
	}
	if err != nil {
		return "", err
	}
	return run.ID(), nil
}
