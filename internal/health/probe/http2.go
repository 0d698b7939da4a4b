package probe

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
)

// http2 requests the path over HTTP/2, which must be negotiated in the TLS handshake (RFC 9113
// 3.2).
func (r *attempt) http2() (string, error) {
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	tr := &http.Transport{
		Protocols:              &protocols,
		MaxResponseHeaderBytes: maxHeader,
		DisableCompression:     true,
		HTTP2: &http.HTTP2Config{
			MaxReadFrameSize:              16 << 10,
			MaxReceiveBufferPerConnection: h2Window,
			MaxReceiveBufferPerStream:     h2Window,
		},
		DialTLSContext: func(context.Context, string, string) (net.Conn, error) { return r.dialH2() },
	}
	cc, err := tr.NewClientConn(r.ctx, "https", r.addrPort().String())
	if err != nil {
		return "", r.libraryError("connecting", err)
	}
	defer cc.Close()
	req := &http.Request{
		Method: r.c.Method,
		// Opaque is sent as it is, like the path in HTTP/1.1.
		URL:    &url.URL{Scheme: "https", Host: r.addrPort().String(), Opaque: "//" + r.authority() + r.c.Path},
		Host:   r.authority(),
		Header: r.header(),
	}
	r.sentPath.Store(true)
	resp, err := cc.RoundTrip(req.WithContext(r.ctx))
	if err != nil {
		return "", r.failed("waiting for the response", err)
	}
	defer resp.Body.Close()
	if err := r.checkResponse(resp); err != nil {
		return "", err
	}
	r.discardBody(resp)
	r.settle()
	return "HTTP/2 " + r.passed(resp), nil
}

func (r *attempt) dialH2() (net.Conn, error) {
	c, err := r.dial(budgetHTTP)
	if err != nil {
		return nil, err
	}
	t, err := r.secure(c, "h2", "http/1.1")
	if err != nil {
		return nil, err
	}
	if p := t.ConnectionState().NegotiatedProtocol; p != "h2" {
		return nil, r.setCause(errors.New("the server does not support HTTP/2"))
	}
	return t, nil
}
