package flowfabric

import (
	"context"
	"encoding/json"
	"time"
)

const resendAfter = 2 * time.Second

// callUntilResponse sends the request again on a new connection while it is unanswered, because a load balancer may
// have passed it to a silent server. The first response counts, so a server that is only slow still succeeds.
func (c *Client) callUntilResponse(ctx context.Context, req request, response any) error {
	if c.embedded != nil {
		return c.call(ctx, req, response)
	}
	type outcome struct {
		body json.RawMessage
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := make(chan outcome, 1)
	for {
		go func() {
			var result outcome
			result.err = c.call(ctx, req, &result.body)
			select {
			case first <- result:
			default:
			}
		}()
		select {
		case result := <-first:
			if result.err != nil {
				return result.err
			}
			return json.Unmarshal(result.body, response)
		case <-time.After(resendAfter):
			c.http.CloseIdleConnections()
		}
	}
}
