package etcd

import (
	"context"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file has the requests with which the built-in etcd's members are changed.

// Member is a member of the cluster.
type Member struct {
	ID      uint64 `json:"ID"`
	PeerURL string `json:"PeerURL"`
	// Learner is true while it has no vote. Started is true once it has run.
	Learner bool `json:"Learner"`
	Started bool `json:"Started"`
}

// Members returns the list that a majority agrees on. It tries each server once.
func (c *Client) Members(ctx context.Context) ([]Member, error) {
	return readQuietly(ctx, c, &c.members, listMembers, slices.Equal)
}

func listMembers(options ...clientv3.OpOption) request[[]Member] {
	return func(ctx context.Context, server *clientv3.Client) (members []Member, err error) {
		list, err := server.MemberList(ctx, options...)
		if err != nil {
			return nil, err
		}
		for _, m := range list.Members {
			members = append(members, Member{ID: m.ID, PeerURL: append(m.PeerURLs, "")[0], Learner: m.IsLearner, Started: m.Name != ""})
		}
		return members, nil
	}
}

// AddLearner adds a member without a vote.
func (c *Client) AddLearner(ctx context.Context, peerURL string) error {
	_, err := change(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.MemberAddResponse, error) {
		return server.MemberAddAsLearner(ctx, []string{peerURL})
	})
	return err
}

// Promote gives a learner its vote.
func (c *Client) Promote(ctx context.Context, id uint64) error {
	_, err := change(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.MemberPromoteResponse, error) {
		return server.MemberPromote(ctx, id)
	})
	return err
}

// Remove removes a member permanently.
func (c *Client) Remove(ctx context.Context, id uint64) error {
	_, err := change(ctx, c, func(ctx context.Context, server *clientv3.Client) (*clientv3.MemberRemoveResponse, error) {
		return server.MemberRemove(ctx, id)
	})
	return err
}
