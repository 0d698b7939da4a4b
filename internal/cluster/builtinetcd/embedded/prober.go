package embedded

import (
	"time"
	_ "unsafe" // for go:linkname
)

// proberInterval is how often etcd measures the round trip to each member. Each measurement costs a whole TLS handshake,
// and feeds only a log and metrics that nothing reads here. etcd has no setting for it. If a later etcd drops the
// variable, this one has no effect, and TestProberIntervalIsLinked fails.
//
//go:linkname proberInterval go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp.proberInterval
var proberInterval time.Duration
