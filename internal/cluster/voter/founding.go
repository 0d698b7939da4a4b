package voter

import (
	"crypto/rand"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// This file decides which cluster a server uses. Each founding has a random token, which is part of the certificates,
// so two clusters never mix. If two meet, the members follow the one of the primary that keeps the role.

// chooseCluster adopts or founds a cluster.
func (v *Voter) chooseCluster(view role.View, reports map[string]report) {
	isPrimary := view.Primary == v.o.Fleet().Self
	if v.refound.Swap(false) && isPrimary {
		v.found()
		return
	}
	if primary := reports[view.Primary]; primary.Role == view.Role && validToken(primary.Token) {
		v.adopt(primary.Token)
	}
	if v.token != "" {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(reports)) {
		if token := reports[name].Token; validToken(token) {
			v.adopt(token) // the primary may be lost, or may be this server without its disk
			return
		}
	}
	firstOfNewFleet := view.Term == 0 && v.isFirst() && v.allNew(view, reports)
	if firstOfNewFleet || (isPrimary && len(v.unheard(reports)) == 0) {
		v.found()
	}
}

func (v *Voter) found() {
	v.use(strings.ToLower(rand.Text()))
	v.founding = true
	v.o.Log.Info("setting up automatic takeover with a new etcd cluster", "event", "etcd-founded", "token", v.token)
}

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

// validToken reports whether a token can be part of a file name and of a host name.
func validToken(token string) bool {
	return token != "" && len(token) < 64 && strings.Trim(token, "abcdefghijklmnopqrstuvwxyz234567") == ""
}

func (v *Voter) isFirst() bool { return v.o.Fleet().Servers[0].Name == v.o.Fleet().Self }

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
	for _, m := range f.Voters() { // the first voter is the first member
		fmt.Fprintf(h, "%s %s\n", m.Name, m.Fleet)
	}
	return h.Sum64()
}
