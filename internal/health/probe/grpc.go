package probe

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"geodns/internal/base/trust"
	"geodns/internal/dns/steertxt"
)

// h2Window is the HTTP/2 flow-control window in bytes. It is the smallest that the gRPC library
// accepts.
const h2Window = 64 << 10

// GRPC calls the health service (grpc.health.v1) of a gRPC server.
func (r *attempt) GRPC() (string, error) {
	opts := []grpc.DialOption{
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return r.dial(budgetLogin) }),
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithIdleTimeout(0),
		grpc.WithUserAgent(UserAgent),
		grpc.WithInitialWindowSize(h2Window),
		grpc.WithInitialConnWindowSize(h2Window),
		grpc.WithReadBufferSize(4096),
		grpc.WithWriteBufferSize(4096),
		grpc.WithMaxHeaderListSize(maxHeader),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(4096)),
		grpc.WithAuthority(r.authority()),
		grpc.WithTransportCredentials(r.grpcCredentials()),
	}
	cc, err := grpc.NewClient("passthrough:///"+r.addrPort().String(), opts...)
	if err != nil {
		return "", local("%v", err)
	}
	defer cc.Close()
	resp, err := grpc_health_v1.NewHealthClient(cc).Check(r.ctx, &grpc_health_v1.HealthCheckRequest{Service: r.c.Service})
	if err != nil {
		return "", r.grpcFailed(err)
	}
	if s := resp.GetStatus(); s != grpc_health_v1.HealthCheckResponse_SERVING {
		return "", fmt.Errorf("the health service reports %s", s)
	}
	r.settle()
	return "the health service reports SERVING", nil
}

// grpcCredentials lets the gRPC library handle TLS, because it derives the request scheme from the
// credentials.
func (r *attempt) grpcCredentials() credentials.TransportCredentials {
	if r.c.TLS == steertxt.TLSNone {
		return insecure.NewCredentials()
	}
	return anyAuthority{credentials.NewTLS(r.tlsConfig())}
}

// anyAuthority hides the TLS server name. The library rejects an authority that differs from that
// name, even if only by the port.
type anyAuthority struct {
	credentials.TransportCredentials
}

func (c anyAuthority) Info() credentials.ProtocolInfo {
	return credentials.ProtocolInfo{SecurityProtocol: c.TransportCredentials.Info().SecurityProtocol}
}

func (c anyAuthority) Clone() credentials.TransportCredentials {
	return anyAuthority{c.TransportCredentials.Clone()}
}

func (r *attempt) grpcFailed(err error) error {
	const doing = "calling the health service"
	s := status.Convert(err)
	switch s.Code() {
	case codes.DeadlineExceeded, codes.Canceled:
		return r.libraryError(doing, context.DeadlineExceeded)
	case codes.Unimplemented:
		return fmt.Errorf("the server has no health service (grpc.health.v1): %s", s.Message())
	case codes.NotFound:
		return fmt.Errorf("the health service does not recognise service=%q", r.c.Service)
	}
	// gRPC passes on only the text of a handshake's error.
	if s.Code() == codes.Unavailable && strings.Contains(s.Message(), trust.UnknownCA) {
		return r.failed(doing, x509.UnknownAuthorityError{})
	}
	if c := r.connection(); c != nil && c.broken() != nil {
		return r.libraryError(doing, c.broken())
	}
	return r.libraryError(doing, fmt.Errorf("%s: %s", s.Code(), s.Message()))
}
