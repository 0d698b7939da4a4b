package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/status"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/base/trust"
	"geodns/internal/config"
)

// Diagnosis is what is wrong with etcd, as this server sees it.
type Diagnosis struct {
	Problems []problem.Problem
	// Fragile is set if members are missing, and the loss of one more would end the majority.
	Fragile error
	// Answers is true if a server answers reads. Refusal is then why it takes no write, or nil.
	Answers bool
	Refusal error
}

// Diagnose finds out what is wrong. A built-in etcd that was recently sound gets only a glance.
func (c *Client) Diagnose(ctx context.Context) Diagnosis {
	if last := c.sound.Load(); last.isCurrent(c, soundFor) && c.allHaveLeader(ctx) {
		return last.value
	}
	epoch := c.epoch.Load()
	d := c.examineServers(ctx)
	isSound := len(d.Problems) == 0 && d.Fragile == nil
	if isSound && c.fleet().Etcd.BuiltIn {
		c.sound.Store(&agreement[Diagnosis]{d, time.Now(), epoch})
		c.turn.Store(0) // a voter returns to its own server, where a glance causes no traffic
	}
	return d
}

// examineServers reads from every server, and tries a write that changes nothing.
func (c *Client) examineServers(ctx context.Context) Diagnosis {
	var voters int
	var counting sync.WaitGroup
	servers := c.link.Load().servers
	counting.Go(func() { voters = cmp.Or(c.countVoters(ctx), len(servers)) })
	problems, working := c.probeAll(ctx, servers)
	d := Diagnosis{Problems: problems, Answers: len(working) > 0}
	if d.Answers {
		if _, err := c.patiently(ctx, working[0], c.tryWrite); err != nil {
			p := c.explain(working[0], err)
			d.Problems = append(d.Problems, p)
			d.Refusal = errors.New(p.Text)
		}
	}
	counting.Wait()
	answering := len(working)
	builtIn := c.fleet().Etcd.BuiltIn
	if builtIn {
		voters = max(voters, config.MinVoters) // a new cluster begins with one
	} else if len(servers) < voters {
		d.Problems = append(d.Problems, problem.Problem{
			Code:   problem.EtcdUnusable,
			Text:   fmt.Sprintf("fleet.etcd.servers lists %d of etcd's %d members", len(servers), voters),
			Remedy: "add the client URLs that etcdctl member list shows, and restart",
		})
	}
	majorityAfterOneLoss := answering-1 > voters/2
	if answering < voters && !majorityAfterOneLoss {
		d.Fragile = fmt.Errorf("this server reaches only %d of etcd's %d members", answering, voters)
		if builtIn {
			d.Fragile = fmt.Errorf("only %d of the %d servers that decide on a takeover are ready", answering, voters)
		}
	}
	return d
}

// Unreachable returns the URLs that did not answer the last Diagnose.
func (c *Client) Unreachable() []string { return *cmp.Or(c.unreachable.Load(), new([]string)) }

// countVoters returns the last known size of the cluster, or 0.
func (c *Client) countVoters(ctx context.Context) int {
	list, err := call(ctx, c, listMembers())
	if err == nil {
		var voters int32
		for _, m := range list {
			if !m.Learner {
				voters++
			}
		}
		c.voters.Store(voters)
	}
	return int(c.voters.Load())
}

// probeAll lists the problems of the servers, and one server for each distinct member that answers. It asks them
// side by side, so that a lost server does not delay the result.
func (c *Client) probeAll(ctx context.Context, servers []*clientv3.Client) (list []problem.Problem, working []*clientv3.Client) {
	replies := make([]*clientv3.TxnResponse, len(servers))
	failures := make([]error, len(servers))
	var probes sync.WaitGroup
	for i, server := range servers {
		probes.Go(func() { replies[i], failures[i] = c.patiently(ctx, server, c.getKeys()) })
	}
	probes.Wait()

	var unreachable []string
	defer func() { c.unreachable.Store(&unreachable) }()
	clusters := map[uint64]bool{}
	members := map[uint64]bool{}
	for i, server := range servers {
		if failures[i] != nil {
			list = append(list, c.explain(server, failures[i]))
			unreachable = append(unreachable, server.Endpoints()[0])
			continue
		}
		keys := replies[i]
		if !members[keys.Header.GetMemberId()] { // two URLs may lead to one member
			working = append(working, server)
		}
		members[keys.Header.GetMemberId()] = true
		if clusters[keys.Header.GetClusterId()] { // the members of a cluster have the same keys
			continue
		}
		clusters[keys.Header.GetClusterId()] = true
		if _, err := c.decode(keys); err != nil {
			list = append(list, problem.Problem{
				Code: problem.EtcdPrefixTaken, Text: humanize.Text(err.Error()),
				Remedy: "give this fleet its own fleet.etcd.prefix, and restart the servers",
			})
		}
		if len(clusters) > 1 {
			list = append(list, problem.Problem{
				Code:   problem.EtcdUnusable,
				Peer:   server.Endpoints()[0],
				Text:   fmt.Sprintf("etcd at %s is not in the same cluster as the servers listed before it", server.Endpoints()[0]),
				Remedy: "list the members of one cluster in fleet.etcd.servers; see etcdctl member list",
			})
		}
	}
	return list, working
}

// patiently repeats a request that times out, because the first one also has to connect.
func (c *Client) patiently(ctx context.Context, server *clientv3.Client, do request[*clientv3.TxnResponse]) (
	reply *clientv3.TxnResponse, err error,
) {
	for range 3 {
		reply, err = timed(ctx, c, server, do)
		if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return reply, err
}

// tryWrite sends the writes of a takeover under a condition that never holds. etcd still checks its space and the
// permissions, and a majority logs the request. It makes no revision, so etcd needs no compaction for it.
func (c *Client) tryWrite(ctx context.Context, server *clientv3.Client) (*clientv3.TxnResponse, error) {
	never := clientv3.Compare(clientv3.ModRevision(c.state), "<", 0)
	return server.Txn(ctx).If(never).Then(clientv3.OpPut(c.state, ""), clientv3.OpPut(c.alive, "")).Commit()
}

// innermostCause returns the text of an error without the layers that gRPC and package net put before it.
func innermostCause(err error) string {
	cause := status.Convert(err).Message()
	if _, inner, ok := strings.Cut(cause, `desc = "`); ok {
		cause = strings.TrimPrefix(strings.TrimSuffix(inner, `"`), "transport: ")
	}
	if _, reason, ok := strings.Cut(cause, ": connect: "); ok {
		cause = reason
	}
	return cause
}

// explain adds the remedy to an error. gRPC passes on only the text of a connection's error.
func (c *Client) explain(server *clientv3.Client, err error) problem.Problem {
	url := server.Endpoints()[0]
	cause := innermostCause(err)
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(cause, part) })
	}
	remedy := "check that etcd runs there, that this is one of its listen-client-urls, and the firewall"
	// etcd closes the connection if only one side uses TLS, or if it refuses this server's certificate.
	closed := has("server preface", "connection reset", "broken pipe", "EOF")
	switch {
	case strings.HasSuffix(url, ":2380"):
		remedy = "2380 is etcd's port for its own members; clients use 2379"
	case errors.Is(err, context.DeadlineExceeded), has("deadline exceeded", "i/o timeout"):
		cause = "no response within " + c.timeout().String()
	case has("no leader"):
		remedy = "start or reconnect a majority of etcd's members"
	case has("database space exceeded"):
		remedy = `etcd is full; compact it, as "When etcd is full" in docs/etcd.md describes`
	case has("etcdserver:"):
		remedy = "see etcd's log; this server must be allowed to read and write below fleet.etcd.prefix"
	case has(trust.UnknownCA):
		remedy = problem.AnyWorkflow.Apply("add etcd's CA to fleet.etcd.ca-file") + "; if that key is not set, " + trust.Remedy
	case has("x509:"):
		remedy = "etcd's certificate must be valid, name this address, and come from the CA in fleet.etcd.ca-file"
	case has("not look like a TLS handshake"), closed && has("handshake failed"):
		remedy = "check the port; if etcd runs without TLS, use http://"
	case closed && strings.HasPrefix(url, "http:"):
		remedy = "check the port; if etcd runs with TLS, use https://"
	case closed, has("tls:", "handshake failed"):
		remedy = "fleet.etcd.cert-file must hold a valid client certificate from the CA in etcd's trusted-ca-file"
	}
	return problem.Problem{
		Code: problem.EtcdUnusable, Peer: url, Text: fmt.Sprintf("cannot use etcd at %s: %s", url, humanize.Text(cause)), Remedy: remedy,
	}
}
