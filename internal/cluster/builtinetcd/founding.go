package builtinetcd

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"hash/fnv"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// This file decides which cluster a server uses. Each founding has a token, which is part of the certificates, so two
// clusters never mix. A token is a number and a random part, as in "7-jeymtg4l". All members follow the highest token
// that they hear of, so a restored disk cannot bring an old cluster back.

var tokenForm = regexp.MustCompile(`^([0-9]{1,19})-[a-z2-7]{1,40}$`)

// validToken reports whether a token can be part of a file name and of a host name.
func validToken(token string) bool { return tokenForm.MatchString(token) }

// numberOf returns the number in a token, or 0 for "".
func numberOf(token string) uint64 {
	digits, _, _ := strings.Cut(token, "-")
	n, _ := strconv.ParseUint(digits, 10, 64)
	return n
}

// newest returns the highest of a token and those in the reports.
func newest(token string, reports map[string]report) string {
	for _, r := range reports {
		if validToken(r.Token) && cmp.Or(cmp.Compare(numberOf(r.Token), numberOf(token)), cmp.Compare(r.Token, token)) > 0 {
			token = r.Token
		}
	}
	return token
}

// chooseCluster adopts or founds a cluster.
func (v *Voter) chooseCluster(view role.View, reports map[string]report) {
	v.adopt(newest(v.token, reports))
	firstOfNewFleet := view.Term == 0 && v.isFirst() && v.allNew(view, reports)
	primaryHearsAll := view.Primary == v.o.Fleet().Self && len(v.unheard(reports)) == 0
	if v.refound.Swap(false) || (v.token == "" && (firstOfNewFleet || primaryHearsAll)) {
		v.found(view.Term)
	}
}

// found begins a cluster. The term outranks the tokens that all members have forgotten, as backups may still hold them.
func (v *Voter) found(term uint64) {
	v.use(fmt.Sprintf("%d-%s", max(term, numberOf(v.token))+1, strings.ToLower(rand.Text())))
	v.founding = true
	v.o.Log.Info("setting up automatic takeover with a new etcd cluster", "event", "etcd-founded", "token", v.token)
}

// WhoReaches returns the other members that reach a majority of the cluster.
func (v *Voter) WhoReaches() (names []string) {
	for name, r := range v.heard(v.role.View()) {
		if r.Reaches {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Users returns the servers that are heard to run with the built-in etcd.
func Users(c fleet.Carrier) []string { return slices.Collect(maps.Keys(topic.ByServer(c))) }

func (v *Voter) adopt(token string) {
	if token == v.token {
		return
	}
	v.use(token)
	_ = v.disk.saveToken(token) // list tries again
	v.o.Log.Info("using the fleet's etcd cluster", "event", "etcd-adopted", "token", token)
}

// use forgets the previous cluster.
func (v *Voter) use(token string) {
	v.process.end()
	v.disk.removeData("")
	v.token = token
	v.founding = false
	v.members, v.listedAt = nil, time.Time{}
	v.discards = 0
}

func (v *Voter) isFirst() bool { return firstPrimary(v.o.Fleet()) == v.o.Fleet().Self }

// firstPrimary returns the first signer, because only a signer makes keys, or else the first member.
func firstPrimary(f *config.Fleet) string {
	signer := slices.IndexFunc(f.Servers, func(m config.Member) bool { return m.Signer })
	return f.Servers[max(signer, 0)].Name
}

// unheard returns the other members that are silent, or do not use the built-in etcd yet.
func (v *Voter) unheard(reports map[string]report) (names []string) {
	for _, m := range v.o.Fleet().Others() {
		if _, ok := reports[m.Name]; !ok {
			names = append(names, m.Name)
		}
	}
	return names
}

// allNew reports whether all members are heard, none has had a primary, and all agree on who is first.
func (v *Voter) allNew(view role.View, reports map[string]report) bool {
	for name, r := range reports {
		if view.Heard[name].Term != 0 || r.List != digest(v.o.Fleet()) {
			return false
		}
	}
	return len(v.unheard(reports)) == 0
}

// digest returns report.List. Different releases compare it, so its form must not change.
func digest(f *config.Fleet) uint64 {
	h := fnv.New64a()
	fmt.Fprintln(h, firstPrimary(f))
	for _, m := range f.Voters() {
		fmt.Fprintf(h, "%s %s\n", m.Name, m.Fleet)
	}
	return h.Sum64()
}
