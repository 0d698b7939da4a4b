package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/control"
)

const defaultConfig = "/etc/geodns/geodns.yaml"

// Timeouts for requests to the server.
const (
	readTimeout   = time.Minute
	reloadTimeout = 30 * time.Minute
	noTimeout     = 0
)

// remote holds the state shared by commands that talk to the running server.
type remote struct {
	network
	config        string
	socket        string
	output        string
	noSecrets     bool
	named         bool            // --config was given
	local         bool            // --local was given
	onlyOnPrimary bool            // a secondary cannot carry out the command itself
	primary       string          // the server to which the last request was passed, if any
	server        *control.Client // set just before the command runs
}

// flags adds the connection flags and arranges for r.server to be set before the command runs.
// The timeout applies to each request.
func (r *remote) flags(cmd *cobra.Command, timeout time.Duration) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		r.server, err = r.client(cmd, timeout)
		return err
	}
	cmd.Flags().StringVar(&r.config, "config", defaultConfig, "the server's configuration `FILE`, used to find the control socket")
	cmd.Flags().StringVar(&r.socket, "socket", "", "control socket `PATH`; overrides the configuration")
	addOutputFlag(cmd, &r.output)
}

// offlineFlags adds the flags for commands that can also work offline.
func (r *remote) offlineFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.config, "config", "", "work offline from this configuration `FILE` instead of querying the server")
	cmd.Flags().StringVar(&r.socket, "socket", "", "control socket `PATH`; default: read from "+defaultConfig)
	addNoSecretsFlag(cmd, &r.noSecrets)
	addOutputFlag(cmd, &r.output)
}

func addOutputFlag(cmd *cobra.Command, format *string) {
	cmd.Flags().StringVarP(format, "output", "o", "text", "output format: text or json")
}

func addNoSecretsFlag(cmd *cobra.Command, set *bool) {
	cmd.Flags().BoolVar(set, "no-secrets", false,
		"do not fail if this machine lacks the secret files, programs or store named in the configuration")
}

// readFiles loads the configuration and its zones for working offline.
func (r *remote) readFiles(stderr io.Writer) (*offline.Files, error) {
	files, err := offline.Source{Path: r.config, NoSecrets: r.noSecrets}.Read()
	if err == nil {
		printSkipped(stderr, files.Skipped())
	}
	return files, err
}

func printSkipped(stderr io.Writer, list []string) {
	for _, text := range list {
		notef(stderr, "%s\n", text)
	}
}

// offlineMode reports whether the flags select the files instead of a server.
func (r *remote) offlineMode() (bool, error) {
	switch {
	case r.config == "" && r.noSecrets:
		return false, usagef("--no-secrets requires --config")
	case r.config == "":
		r.config = defaultConfig
		return false, checkOutput(r.output)
	case r.servers != nil:
		return false, usagef("--config and --server cannot be combined; use --config to work offline or --server to query a server")
	case r.socket != "":
		return false, usagef("--config and --socket cannot be combined; use --config to work offline or --socket to query a server")
	}
	return true, checkOutput(r.output)
}

// show prints the server's response as JSON or text, or returns err if it is set.
func (r *remote) show(cmd *cobra.Command, answer any, err error, text func(*printer)) error {
	if err != nil {
		return err
	}
	if r.output == "json" {
		return encode(cmd.OutOrStdout(), answer)
	}
	w := newPrinter(cmd.OutOrStdout())
	text(w)
	return w.err
}

// client returns a client for the selected server. The timeout applies to each request.
func (r *remote) client(cmd *cobra.Command, timeout time.Duration) (*control.Client, error) {
	if err := checkOutput(r.output); err != nil {
		return nil, err
	}
	c, err := r.overNetwork(cmd)
	if err != nil {
		return nil, err
	}
	if c == nil {
		r.named = cmd.Flags().Changed("config")
		path, err := r.path(cmd.ErrOrStderr())
		if err != nil {
			return nil, err
		}
		c = control.NewClient(path)
	}
	c.Timeout = timeout
	return c, nil
}

// checkOutput accepts text, json, and the other formats that a command has.
func checkOutput(format string, others ...string) error {
	if all := append([]string{"text", "json"}, others...); !slices.Contains(all, format) {
		return usagef("--output %q is invalid: expected %s", format, humanize.Join(all, "or"))
	}
	return nil
}

// path returns the path of the control socket. It does not open files that the configuration refers
// to, since only the server may be able to read them. An invalid configuration is reported on
// stderr but does not block commands.
func (r *remote) path(stderr io.Writer) (string, error) {
	if r.socket != "" {
		return r.socket, nil
	}
	data, err := os.ReadFile(r.config)
	if errors.Is(err, fs.ErrNotExist) && !r.named {
		return config.Default().Control, nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the configuration to find the control socket: %w; specify the socket with --socket", err)
	}
	socket, ok := config.ControlSocket(r.config, data)
	_, err = config.Parse(r.config, data)
	if !ok {
		fmt.Fprintln(stderr, "cannot find the control socket in the configuration; if the server uses the default one, add --socket",
			config.Default().Control)
		return "", err
	}
	if socket == "" {
		return "", fmt.Errorf(
			"%s disables the control socket; set \"control\" to a path and restart the server, or specify a socket with --socket", r.config)
	}
	if err != nil {
		notef(stderr, "%s\nwarning: the configuration is invalid: a reload or restart would fail; "+
			"using the control socket %s (override with --socket)\n", cleanLines(err.Error()), socket)
	}
	return socket, nil
}
