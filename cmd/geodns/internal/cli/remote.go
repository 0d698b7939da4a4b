package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/control"
)

// DefaultConfig is where the packages put the configuration.
const DefaultConfig = "/etc/geodns/geodns.yaml"

// Timeouts for requests to the server.
const (
	ReadTimeout   = time.Minute
	ReloadTimeout = 30 * time.Minute
	NoTimeout     = 0
)

// Remote holds the state shared by commands that talk to the running server.
type Remote struct {
	network
	Config        string
	Socket        string
	Output        string
	NoSecrets     bool
	Named         bool            // --config was given
	Local         bool            // --local was given
	OnlyOnPrimary bool            // a secondary cannot carry out the command itself
	Primary       string          // the server to which the last request was passed, if any
	Server        *control.Client // set just before the command runs
}

// Flags adds the connection flags and arranges for r.Server to be set before the command runs.
// The timeout applies to each request.
func (r *Remote) Flags(cmd *cobra.Command, timeout time.Duration) {
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		r.Server, err = r.Client(cmd, timeout)
		return err
	}
	cmd.Flags().StringVar(&r.Config, "config", DefaultConfig, "the server's configuration `FILE`, used to find the control socket")
	cmd.Flags().StringVar(&r.Socket, "socket", "", "control socket `PATH`; overrides the configuration")
	AddOutputFlag(cmd, &r.Output)
}

// OfflineFlags adds the flags for commands that can also work offline.
func (r *Remote) OfflineFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.Config, "config", "", "work offline from this configuration `FILE` instead of querying the server")
	cmd.Flags().StringVar(&r.Socket, "socket", "", "control socket `PATH`; default: read from "+DefaultConfig)
	AddNoSecretsFlag(cmd, &r.NoSecrets)
	AddOutputFlag(cmd, &r.Output)
}

// AddOutputFlag adds --output, whose value CheckOutput must accept.
func AddOutputFlag(cmd *cobra.Command, format *string) {
	cmd.Flags().StringVarP(format, "output", "o", "text", "output format: text or json")
}

// AddNoSecretsFlag adds --no-secrets to a command that reads the configuration offline.
func AddNoSecretsFlag(cmd *cobra.Command, set *bool) {
	cmd.Flags().BoolVar(set, "no-secrets", false,
		"do not fail if this machine lacks the secret files, programs or store named in the configuration")
}

// ReadFiles loads the configuration and its zones for working offline.
func (r *Remote) ReadFiles(stderr io.Writer) (*offline.Files, error) {
	files, err := offline.Source{Path: r.Config, NoSecrets: r.NoSecrets}.Read()
	if err == nil {
		PrintSkipped(stderr, files.Skipped())
	}
	return files, err
}

// PrintSkipped prints what --no-secrets has left out.
func PrintSkipped(stderr io.Writer, list []string) {
	for _, text := range list {
		term.Notef(stderr, "%s\n", text)
	}
}

// OfflineMode reports whether the flags select the files instead of a server.
func (r *Remote) OfflineMode() (bool, error) {
	switch {
	case r.Config == "" && r.NoSecrets:
		return false, Usagef("--no-secrets requires --config")
	case r.Config == "":
		r.Config = DefaultConfig
		return false, CheckOutput(r.Output)
	case r.Servers != nil:
		return false, Usagef("--config and --server cannot be combined; use --config to work offline or --server to query a server")
	case r.Socket != "":
		return false, Usagef("--config and --socket cannot be combined; use --config to work offline or --socket to query a server")
	}
	return true, CheckOutput(r.Output)
}

// Show prints the server's response as JSON or text, or returns err if it is set.
func (r *Remote) Show(cmd *cobra.Command, answer any, err error, text func(*term.Printer)) error {
	if err != nil {
		return err
	}
	if r.Output == "json" {
		return term.PrintJSON(cmd.OutOrStdout(), answer)
	}
	w := term.NewPrinter(cmd.OutOrStdout())
	text(w)
	return w.Err
}

// Client returns a client for the selected server. The timeout applies to each request.
func (r *Remote) Client(cmd *cobra.Command, timeout time.Duration) (*control.Client, error) {
	if err := CheckOutput(r.Output); err != nil {
		return nil, err
	}
	c, err := r.overNetwork(cmd)
	if err != nil {
		return nil, err
	}
	if c == nil {
		r.Named = cmd.Flags().Changed("config")
		path, err := r.path(cmd.ErrOrStderr())
		if err != nil {
			return nil, err
		}
		c = control.NewClient(path)
	}
	c.Timeout = timeout
	return c, nil
}

// CheckOutput accepts text, json, and the other formats that a command has.
func CheckOutput(format string, others ...string) error {
	if all := append([]string{"text", "json"}, others...); !slices.Contains(all, format) {
		return Usagef("--output %q is invalid: expected %s", format, humanize.Join(all, "or"))
	}
	return nil
}

// path returns the path of the control socket. It does not open files that the configuration refers
// to, since only the server may be able to read them. An invalid configuration is reported on
// stderr but does not block commands.
func (r *Remote) path(stderr io.Writer) (string, error) {
	if r.Socket != "" {
		return r.Socket, nil
	}
	data, err := os.ReadFile(r.Config)
	if errors.Is(err, fs.ErrNotExist) && !r.Named {
		return config.Default().Control, nil
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the configuration to find the control socket: %w; specify the socket with --socket", err)
	}
	socket, ok := config.ControlSocket(r.Config, data)
	_, err = config.Parse(r.Config, data)
	if !ok {
		fmt.Fprintln(stderr, "cannot find the control socket in the configuration; if the server uses the default one, add --socket",
			config.Default().Control)
		return "", err
	}
	if socket == "" {
		return "", fmt.Errorf(
			"%s disables the control socket; set \"control\" to a path and restart the server, or specify a socket with --socket", r.Config)
	}
	if err != nil {
		term.Notef(stderr, "%s\nwarning: the configuration is invalid: a reload or restart would fail; "+
			"using the control socket %s (override with --socket)\n", term.CleanLines(err.Error()), socket)
	}
	return socket, nil
}

// WaitPoll is the interval at which drain --wait and status --wait-safe ask the server.
const WaitPoll = 500 * time.Millisecond
