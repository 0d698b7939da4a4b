package forecast

import (
	"geodns/internal/analyze/querylog"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
)

// Steers reports whether a policy takes part in the answer to a logged query.
func (m *Model) Steers(x *querylog.Query) bool {
	q, ok := questionOf(x)
	return ok && m.Ask(q, &Client{Prefix: x.Client}).Steered
}

// IgnoresSubnet reports whether a server would locate the client by the sender's address instead, as it does
// for a private client subnet that the policy cannot place. a is the client's answer.
func (m *Model) IgnoresSubnet(a *Answer, c *Client) bool {
	if !a.Steered || a.Choice.Rule.Ranking() == nil {
		return false
	}
	subnet := new(steer.ClientOf(c.Prefix.Addr()))
	if unplaced, _ := ranking.UseResolver(m.Table().ByPlace(), subnet); !unplaced {
		return false
	}
	_, nets := mapNets([]*steer.Ranking{a.Choice.Rule.Ranking()})
	unlisted, _ := ranking.UseResolver(nets, subnet)
	return unlisted
}
