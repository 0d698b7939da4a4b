package member

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/change/role"
	"geodns/internal/server/control"
)

const (
	topicNotices = "notices"
	// keyPresent is shared even if there is no notice.
	keyPresent = "present"
)

// notices carries the problems that one member observes and another's status must show: a member's exports
// to the primary, and the primary's lost zones to the members. Each is a plain.Problem in JSON.
type notices struct{ m *Member }

func (n notices) run(ctx context.Context) {
	for pause := time.Duration(0); due.Sleep(ctx, pause); pause = time.Second {
		values := map[string][]byte{keyPresent: []byte("{}")}
		for i, p := range n.own() {
			values[strconv.Itoa(i)], _ = json.Marshal(p) // it has only strings
		}
		n.m.Fleet.Share(topicNotices, values)
	}
}

func (n notices) own() (list []plain.Problem) {
	f := n.m.fleet()
	if !f.Leads {
		return n.m.exportProblems(control.CodeMemberExported, f.Self)
	}
	if n.m.Writing() && n.m.Store.AnyLost() {
		list = append(list, plain.Problem{
			Code: control.CodePrimaryDamaged, Text: "the store of the primary " + f.Self + " has lost a zone, so changes to it are refused",
			Remedy: "see geodns status on " + f.Self,
		})
	}
	return list
}

// senders returns the members that are heard, except those on 1.0.
func (n notices) senders() (names []string) {
	for _, s := range n.m.Fleet.Shared(topicNotices)[keyPresent] {
		if time.Since(s.At) <= role.HeardFor {
			names = append(names, s.Server)
		}
	}
	return names
}

// problems returns the other members' notices for this server.
func (n notices) problems() (list []plain.Problem) {
	f := n.m.fleet()
	for _, values := range n.m.Fleet.Shared(topicNotices) {
		for _, s := range values {
			var p plain.Problem
			if time.Since(s.At) <= role.HeardFor && (f.Leads || s.Server == f.Primary) && json.Unmarshal(s.Value, &p) == nil && p.Code != "" {
				list = append(list, p)
			}
		}
	}
	slices.SortFunc(list, func(a, b plain.Problem) int { return strings.Compare(a.Text, b.Text) })
	return slices.Compact(list)
}
