// Package embedded is the process that runs etcd's own server. Only the program imports it, because it is large.
package embedded

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc"

	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/cluster/etcd"
	"geodns/internal/config"
)

// Run reads a builtinetcd.Spec, and runs etcd until the input ends. It writes to beats while it is not frozen. The caller
// must exit afterwards: etcd's log makes that safe at any moment.
func Run(input io.Reader, beats, stderr io.Writer) error {
	// A signal to the whole group must not end etcd while the server still hands over its role.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	_ = os.WriteFile("/proc/self/comm", []byte("geodns-etcd"), 0) // it would be "exe"
	lines := bufio.NewReader(input)
	line, _ := lines.ReadBytes('\n')
	var spec builtinetcd.Spec
	if json.Unmarshal(line, &spec) != nil {
		return errors.New("only geodns serve can run this command")
	}
	go func() {
		for range time.Tick(builtinetcd.BeatEvery) {
			_, _ = beats.Write([]byte{'\n'}) // without the server, the input ends too
		}
	}()
	closed := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, lines)
		close(closed)
	}()

	cfg, err := configure(&spec, stderr)
	if err != nil {
		return err
	}
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		return err
	}
	select {
	case err := <-e.Err():
		return err
	case <-watchStop(e.Server):
		return errors.New("etcd has stopped, or was removed from its cluster")
	case <-closed:
	}
	// Without a new leader, the other members would have to wait for an election.
	passed := make(chan error, 1)
	go func() { passed <- e.Server.TryTransferLeadershipOnShutdown() }()
	select {
	case <-passed:
	case <-time.After(builtinetcd.StopWithin):
	}
	return nil
}

// watchStop returns a channel that is closed when etcd begins to stop, as a removed member does. etcd would then close its
// database while it still serves clients, and panic on their next read.
func watchStop(server *etcdserver.EtcdServer) <-chan struct{} {
	server.GoAttach(func() { select {} }) // etcd waits for this before it closes the database
	return server.StoppingNotify()
}

func configure(s *builtinetcd.Spec, stderr io.Writer) (*embed.Config, error) {
	secure, err := writeCredentials(s)
	if err != nil {
		return nil, err
	}
	c := embed.NewConfig()
	c.Name, c.Dir = s.Name, s.Dir
	c.PeerTLSInfo, c.ClientTLSInfo = secure, secure
	c.ListenPeerUrls, c.AdvertisePeerUrls = s.PeerURLs()
	c.ListenClientUrls, c.AdvertiseClientUrls = s.ClientURLs()
	c.EnableGRPCGateway = false
	c.InitialClusterToken = s.Token
	c.InitialCluster = initialCluster(s, c.AdvertisePeerUrls[0].String())
	if !s.Founds {
		c.ClusterState = embed.ClusterStateFlagExisting
	}

	// An election must outlast five round trips between continents, and still fit into a takeover.
	c.ElectionMs = 1500
	// Heartbeats are the largest part of an idle leader's traffic. etcd requires five in the time of an election.
	c.TickMs = c.ElectionMs / 5
	// etcd would refuse each change for 5 s after the last one. Learners already keep a change from ending the majority.
	c.StrictReconfigCheck = false
	c.MaxLearners = config.MaxVoters

	// The data is two small keys, so little history is worth its memory and disk space.
	wal.SegmentSizeBytes = 4 << 20
	c.MaxWalFiles, c.MaxSnapFiles = 2, 2
	c.SnapshotCount, c.SnapshotCatchUpEntries = 1000, 500
	c.AutoCompactionMode, c.AutoCompactionRetention = embed.CompactorModePeriodic, "10s"
	c.QuotaBackendBytes = 256 << 20

	// The server reports what is wrong with the cluster, so only the cause of an exit is logged.
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message"})
	c.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.New(zapcore.NewCore(encoder, zapcore.AddSync(stderr), zap.PanicLevel)))
	c.LogLevel = "panic"
	proberInterval = time.Hour
	c.GRPCAdditionalServerOptions = []grpc.ServerOption{grpc.StaticStreamWindowSize(etcd.WindowSize)}
	// The other members' firewalls allow the listed address. With an IPv6 source, etcd 3.7 exits, because
	// transport.NewTransport omits the brackets.
	if own := s.Address.Addr(); own == s.Listen.Addr() && own.Is4() {
		err = c.ServerFeatureGate.(interface{ Set(string) error }).Set("SetMemberLocalAddr=true")
	}
	return c, err
}

// initialCluster lists the members for a first start. etcd finds this one by its name, and ignores the other names.
func initialCluster(s *builtinetcd.Spec, own string) string {
	list := []string{s.Name + "=" + own}
	for _, m := range s.Members {
		if m.PeerURL != own {
			list = append(list, fmt.Sprintf("_%x=%s", m.ID, m.PeerURL))
		}
	}
	return strings.Join(list, ",")
}

// writeCredentials stores the certificates, because etcd reads them only from files.
func writeCredentials(s *builtinetcd.Spec) (transport.TLSInfo, error) {
	secure := transport.TLSInfo{
		TrustedCAFile: filepath.Join(s.Dir, "ca.pem"), CertFile: filepath.Join(s.Dir, "cert.pem"), KeyFile: filepath.Join(s.Dir, "key.pem"),
		ClientCertAuth: true, MinVersion: tls.VersionTLS13, ServerName: builtinetcd.ServerName(s.Token),
		SkipClientSANVerify: true, // a certificate names the cluster, not an address
	}
	return secure, cmp.Or(
		os.MkdirAll(s.Dir, 0o700),
		os.WriteFile(secure.TrustedCAFile, s.PEM.CAs, 0o600),
		os.WriteFile(secure.CertFile, s.PEM.Certificate, 0o600),
		os.WriteFile(secure.KeyFile, s.PEM.Key, 0o600),
	)
}
