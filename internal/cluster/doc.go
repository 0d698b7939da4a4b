// Package cluster groups what name servers say to each other, apart from zones: their verdicts and
// gossip (fleet), who the primary is (role and etcd), and who could replace it (standby).
//
// service/member carries out what they decide.
package cluster
