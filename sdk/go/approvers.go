package flowfabric

import (
	"regexp"
	"slices"
)

const (
	maxApprovers     = 32
	maxApproverBytes = 320
)

var approverPattern = regexp.MustCompile(`^(user|group|token):[^\x00-\x1f]+$`)

// WithApprovers makes an [Approval] accept an answer only from these: "user:EMAIL", "group:NAME" or "token:NAME".
func WithApprovers(approvers ...string) Option {
	return Option{"WithApprovers", func(o *callOptions) error {
		if len(approvers) < 1 || len(approvers) > maxApprovers {
			return invalid("WithApprovers", "needs 1 to %d approvers, but got %d", maxApprovers, len(approvers))
		}
		for _, approver := range approvers {
			if !approverPattern.MatchString(approver) {
				return invalid("WithApprovers", "expected user:EMAIL, group:NAME or token:NAME, but got %.80q", approver)
			}
			if err := checkText("WithApprovers", approver, 1, maxApproverBytes); err != nil {
				return err
			}
		}
		o.approvers = slices.Clone(approvers)
		return nil
	}}
}
