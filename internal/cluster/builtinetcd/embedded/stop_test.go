package embedded

import (
	"net/url"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"
)

// Regression: a removed member panicked if a read arrived between its stop and the exit.
func TestReadAfterStop(t *testing.T) {
	c := embed.NewConfig()
	c.Dir = t.TempDir()
	c.ListenPeerUrls, c.ListenClientUrls = []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}, nil
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	e, err := embed.StartEtcd(c)
	if err != nil {
		t.Fatal(err)
	}
	stopping := watchStop(e.Server)
	<-e.Server.ReadyNotify()
	client := v3client.New(e.Server)
	if _, err := client.Put(t.Context(), "key", "value"); err != nil {
		t.Fatal(err)
	}
	go e.Server.HardStop()
	<-stopping
	if got, err := client.Get(t.Context(), "key", clientv3.WithSerializable()); err != nil || len(got.Kvs) != 1 {
		t.Errorf("got %v (error %v), want the key", got, err)
	}
}
