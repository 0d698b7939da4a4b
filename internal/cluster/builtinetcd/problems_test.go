package builtinetcd

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/cluster/etcd"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

// Regression: after a partition, the status advised to open ports while etcd was still reconnecting.
func TestReturningMemberGetsTime(t *testing.T) {
	type step struct {
		heard   string
		seconds int
		want    string // "" for no problem
	}
	const ports = "TCP ports"
	for name, tt := range map[string]struct {
		majority bool
		working  string // the members whose etcd works
		steps    []step
	}{
		"its own etcd is late":                        {true, "23", []step{{"123", 5, ""}, {"1", 20, ""}, {"123", 80, ""}, {"123", 15, "check the disk"}}},
		"its own etcd is broken, and another is lost": {true, "2", []step{{"123", 5, ""}, {"12", 30, "check the disk"}}},
		"never worked":                                {true, "12", []step{{"12", 5, ""}, {"123", 35, ports}}},
		"another returns":                             {true, "12", []step{{"123", 5, ""}, {"12", 200, ""}, {"123", 80, ""}, {"123", 15, ports}}},
		"this one returns":                            {false, "12", []step{{"123", 5, ""}, {"1", 200, "reconnect 2 and 3"}, {"123", 50, "wait a minute"}, {"123", 15, ports}}},
		"one is still lost":                           {false, "12", []step{{"123", 5, ""}, {"1", 200, "reconnect 2 and 3"}, {"12", 5, "reconnect 3"}}},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := listOf("123")
			f.Self = "1"
			f.Etcd.BuiltIn = true
			v := &Voter{o: Options{Address: at('1'), Fleet: func() *config.Fleet { return f }, Client: &etcd.Client{}}, token: "t"}
			for _, member := range []byte(tt.working) {
				v.members = append(v.members, etcd.Member{PeerURL: peerURL(at(member))})
			}
			v.attendance = attendance{}
			v.standing.Store(&standing{})
			for i, s := range tt.steps {
				reports := map[string]report{}
				for _, server := range s.heard {
					reports[string(server)] = report{Token: "t", List: digest(f)}
				}
				for range s.seconds {
					time.Sleep(time.Second)
					if tt.majority {
						v.listedAt = time.Now()
					}
					v.standing.Store(v.assess(role.View{}, reports))
				}
				if got := v.Problems(); (got == nil) != (s.want == "") || !strings.Contains(fmt.Sprintf("%#v", got), s.want) {
					t.Errorf("%s, step %d: got the problems %#v, want %q", name, i, got, s.want)
				}
			}
		})
	}
}
