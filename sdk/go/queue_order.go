package flowfabric

import "slices"

// queueOrder orders a worker's queues in its claims, because the server serves the first queues first. A queue that
// returns a run moves to the end, so busy queues take turns however many others are idle.
type queueOrder struct {
	byTurn []string
}

func (o *queueOrder) forClaim(queues []string) []string {
	if o.byTurn == nil {
		o.byTurn = slices.Clone(queues)
	}
	return slices.Clone(o.byTurn)
}

func (o *queueOrder) noteServed(runs []*claimedRun) {
	for _, run := range runs {
		if index := slices.Index(o.byTurn, run.Queue); index >= 0 {
			o.byTurn = append(slices.Delete(o.byTurn, index, index+1), run.Queue)
		}
	}
}
