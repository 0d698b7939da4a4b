package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/status"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
)

// Diagnosis is what is wrong with etcd, as this server sees it.
type Diagnosis struct {
	Problems []plain.Problem
	// Fragile is set if members are missing, and the loss of one more would end the majority.
	Fragile error
}

// Diagnose reads from every server.
func (c *Client) Diagnose(ctx context.Context) Diagnosis {
	problems, answering := c.probeAll(ctx)
	d, voters := Diagnosis{Problems: problems}, c.countVoters(ctx)
	if len(c.servers) < voters {
		d.Problems = append(d.Problems, plain.Problem{
			Code:   problem.EtcdUnusable,
			Text:   fmt.Sprintf("fleet.etcd.servers lists %d of etcd's %d members", len(c.servers), voters),
			Remedy: "add the client URLs that etcdctl member list shows, and restart",
		})
	}
	if answering < voters && answering-1 <= voters/2 {
		d.Fragile = fmt.Errorf("this server reaches only %d of etcd's %d members", answering, voters)
	}
	return d
}

// countVoters returns the last known size of the cluster, or else the number of URLs.
func (c *Client) countVoters(ctx context.Context) int {
	list, err := call(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.MemberListResponse, error) {
		return server.MemberList(ctx)
	})
	if err == nil {
		var voters int32
		for _, m := range list.Members {
			if !m.IsLearner {
				voters++
			}
		}
		c.voters.Store(voters)
	}
	return cmp.Or(int(c.voters.Load()), len(c.servers))
}

// probeAll lists the problems of the servers, and counts the distinct members that answer.
func (c *Client) probeAll(ctx context.Context) (list []plain.Problem, answering int) {
	clusters, members := map[uint64]bool{}, map[uint64]bool{}
	for _, server := range c.servers {
		keys, err := c.probe(ctx, server)
		if err != nil {
			list = append(list, explain(server, err))
			continue
		}
		members[keys.Header.GetMemberId()] = true
		if clusters[keys.Header.GetClusterId()] {
			continue
		}
		clusters[keys.Header.GetClusterId()] = true
		if _, err := c.decode(keys); err != nil {
			list = append(list, plain.Problem{
				Code: problem.EtcdPrefixTaken, Text: plain.Text(err.Error()),
				Remedy: "give this fleet its own fleet.etcd.prefix and restart, or delete that key if nothing uses it",
			})
		}
		if len(clusters) > 1 {
			list = append(list, plain.Problem{
				Code:   problem.EtcdUnusable,
				Peer:   server.Endpoints()[0],
				Text:   fmt.Sprintf("etcd at %s is not in the same cluster as the servers listed before it", server.Endpoints()[0]),
				Remedy: "list the members of one cluster in fleet.etcd.servers; see etcdctl member list",
			})
		}
	}
	return list, len(members)
}

// probe reads both keys. It repeats a request that times out, because the first one also has to connect.
func (c *Client) probe(ctx context.Context, server *clientv3.Client) (keys *clientv3.TxnResponse, err error) {
	for range 3 {
		attempt, cancel := limited(ctx)
		keys, err = c.get(attempt, server)
		if cancel(); !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return keys, err
}

// explain adds the remedy to an error. gRPC passes on only the text of a connection's error.
func explain(server *clientv3.Client, err error) plain.Problem {
	url, cause := server.Endpoints()[0], status.Convert(err).Message()
	if _, inner, ok := strings.Cut(cause, `desc = "`); ok {
		cause = strings.TrimPrefix(strings.TrimSuffix(inner, `"`), "transport: ")
	}
	if _, reason, ok := strings.Cut(cause, ": connect: "); ok {
		cause = reason
	}
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(cause, part) })
	}
	remedy := "check that etcd runs there, that this is one of its listen-client-urls, and the firewall"
	switch closed := has("server preface", "connection reset", "broken pipe", "EOF"); {
	case strings.HasSuffix(url, ":2380"):
		remedy = "2380 is etcd's port for its own members; clients use 2379"
	case errors.Is(err, context.DeadlineExceeded), has("deadline exceeded", "i/o timeout"):
		cause = "no response within " + callTimeout.String()
	case has("no leader"):
		remedy = "start or reconnect a majority of etcd's members"
	case has("etcdserver:"):
		remedy = "see etcd's log; this server must be allowed to read and write below fleet.etcd.prefix"
	case has("x509:"):
		remedy = "etcd's certificate must be valid, name this address, and come from the CA in fleet.etcd.ca-file"
	case has("not look like a TLS handshake"), closed && has("handshake failed"):
		remedy = "check the port; if etcd runs without TLS, use http://"
	case closed && strings.HasPrefix(url, "http:"):
		remedy = "check the port; if etcd runs with TLS, use https://"
	case closed, has("tls:", "handshake failed"):
		remedy = "fleet.etcd.cert-file must hold a valid client certificate from the CA in etcd's trusted-ca-file"
	}
	return plain.Problem{
		Code: problem.EtcdUnusable, Peer: url, Text: fmt.Sprintf("cannot use etcd at %s: %s", url, plain.Text(cause)), Remedy: remedy,
	}
}
