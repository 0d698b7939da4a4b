package notification

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lasting"
	"geodns/internal/base/retryafter"
	"geodns/internal/base/trust"
	"geodns/internal/config"
)

const (
	// timeout limits one attempt.
	timeout = 20 * time.Second
	// maxRetryAfter keeps one wrong header from silencing a receiver permanently.
	maxRetryAfter = time.Hour
)

// deliver makes one attempt. connected may cancel a webhook's request by returning an error.
func deliver(ctx context.Context, to config.Receiver, m message, connected func() error) (err error) {
	if err := checkFiles(to); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	connected = sync.OnceValue(connected)
	call := func(r request) (http.Header, error) { return callWebhook(ctx, to, r, connected) }
	switch {
	case to.Command != nil:
		err = run(ctx, to, append(encodeOwnFormat(m), '\n'), m.lines())
	case to.Name == heartbeatName:
		_, err = call(request{method: http.MethodGet, header: http.Header{}})
	case to.Format == config.FormatPagerDuty:
		err = sendToPagerDuty(to, &m, call)
	case to.Format == config.FormatAlertmanager:
		err = sendToAlertmanager(to, &m, call)
	case to.Format == config.FormatNtfy:
		_, err = call(formatForNtfy(&m))
	default:
		_, err = call(postJSON(encodeOwnFormat(m)))
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return lasting.WithKind(lasting.NoResponse, fmt.Errorf("timed out after %v", timeout))
	}
	return err
}

// checkFiles returns an error if a file of the receiver could not be loaded.
func checkFiles(to config.Receiver) error {
	switch {
	case to.Command == nil && to.URL.Reveal() == nil:
		return errNoURL
	case to.SecretFile != "" && to.Secret.Reveal() == nil:
		return errNoSecret
	}
	return nil
}

type request struct {
	method string
	header http.Header
	body   []byte
}

// caller sends a request to a webhook, and returns the header of the response.
type caller func(request) (http.Header, error)

func postJSON(body []byte) request {
	return request{http.MethodPost, http.Header{"Content-Type": {"application/json"}}, body}
}

// callWebhook follows no redirect. Its errors contain neither the URL nor the response, which may quote a secret.
func callWebhook(ctx context.Context, to config.Receiver, r request, connected func() error) (http.Header, error) {
	req, err := http.NewRequestWithContext(ctx, r.method, string(to.URL.Reveal()), bytes.NewReader(r.body))
	if err != nil || req.URL.Host == "" {
		return nil, errNoURL
	}
	req.Header = r.header
	if to.HasToken() {
		req.Header.Set("Authorization", "Bearer "+string(to.Secret.Reveal()))
	}
	if password, _ := req.URL.User.Password(); req.URL.User != nil {
		req.SetBasicAuth(req.URL.User.Username(), password)
	}
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSHandshakeTimeout: timeout}
	if usesTLS(req) {
		t.TLSClientConfig = &tls.Config{RootCAs: trust.Roots()}
	}
	t.DialContext = func(_ context.Context, network, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := connected(); err != nil {
			return nil, errors.Join(err, c.Close())
		}
		return c, nil
	}
	res, err := t.RoundTrip(req)
	if errors.Is(err, errOutdated) {
		return nil, err
	} else if err != nil {
		return nil, lasting.WithKind(lasting.KindOf(err), errors.New(withoutURL(err, req.URL.Hostname())))
	}
	defer res.Body.Close()
	if res.StatusCode/100 == 2 {
		return res.Header, nil
	}
	err = fmt.Errorf("the webhook returned %d %s", res.StatusCode, http.StatusText(res.StatusCode))
	err = lasting.WithKind(lasting.Kind(strconv.Itoa(res.StatusCode)), err)
	if pause := retryAfter(res.Header, time.Now()); pause > 0 {
		return nil, &busyError{err, pause}
	}
	return nil, err
}

// withoutURL describes a failed request. It leaves out even the host, which is the secret of some webhooks.
func withoutURL(err error, host string) string {
	if trust.IsUnknownCA(err) {
		return trust.UnknownCA + "; " + trust.Remedy
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && lookup.Name == host {
		text := "cannot look up the host name in the webhook's URL"
		if lookup.Server != "" {
			text += " (resolver " + lookup.Server + ")"
		}
		return text + ": " + lookup.Err
	}
	unquoted, _, _ := strings.Cut(err.Error(), ` "`)
	return strings.ReplaceAll(unquoted, host, "the webhook's host")
}

// usesTLS reports whether a request goes to its host, or to a proxy, over TLS.
func usesTLS(req *http.Request) bool {
	proxy, _ := http.ProxyFromEnvironment(req) // RoundTrip reports the error
	return req.URL.Scheme == "https" || (proxy != nil && proxy.Scheme == "https")
}

// busyError is the refusal of a webhook that has said when to try again.
type busyError struct {
	error
	retryAfter time.Duration
}

func (e *busyError) Error() string {
	return fmt.Sprintf("%v, and asks for a pause of %s", e.error, humanize.Span(e.retryAfter))
}

// retryAfter returns the pause that a response asks for, up to maxRetryAfter. It is not positive if there is none.
func retryAfter(h http.Header, now time.Time) time.Duration {
	pause, _ := retryafter.Pause(h, now)
	return min(pause, maxRetryAfter)
}

// run keeps the server's environment from the command, and the command's output from its error's text,
// because both may contain secrets.
func run(ctx context.Context, to config.Receiver, body []byte, lines []string) error {
	cmd := exec.CommandContext(ctx, to.Command[0], to.Command[1:]...)
	cmd.Env = []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8",
		"GEODNS_SUBJECT=" + lines[0], "GEODNS_TEXT=" + strings.Join(lines, "\n"),
	}
	if to.SecretFile != "" {
		cmd.Env = append(cmd.Env, "GEODNS_SECRET="+string(to.Secret.Reveal()))
	}
	var output head
	cmd.Dir = "/"
	cmd.Stdin = bytes.NewReader(body)
	cmd.Stderr = &output
	cmd.WaitDelay = time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := child.Run(cmd)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		exit.Stderr = output.hideSecret(to.Secret)
	} else if errors.Is(err, exec.ErrWaitDelay) { // it succeeded, and left a child to finish the job
		return nil
	}
	return err
}

// head keeps the start of what is written to it.
type head []byte

// hideSecret also drops the start of a secret whose rest was cut off.
func (h *head) hideSecret(s config.Secret) []byte {
	secret := s.Reveal()
	if secret == nil {
		return *h
	}
	text := bytes.ReplaceAll(*h, secret, []byte(s.String()))
	for n := len(secret); n > 0 && len(*h) == maxLine; n-- {
		if before, ok := bytes.CutSuffix(text, secret[:n]); ok {
			return before
		}
	}
	return text
}

func (h *head) Write(b []byte) (int, error) {
	*h = append(*h, b[:min(len(b), maxLine-len(*h))]...)
	return len(b), nil
}

// preloadRoots reads the system's CAs if a receiver needs them, because the disk may hang when the first message is due.
func preloadRoots(receivers []config.Receiver) {
	for _, to := range receivers {
		if req, err := http.NewRequest(http.MethodPost, string(to.URL.Reveal()), nil); err == nil && usesTLS(req) {
			trust.Roots()
		}
	}
}
