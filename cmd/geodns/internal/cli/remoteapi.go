package cli

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"geodns/internal/base/bulkinput"
	"geodns/internal/control"
)

// network holds the flags with which a command reaches a server's api.listen.
type network struct {
	Servers           []string
	TokenFile, CAFile string
}

// NetworkFlags lets a command run over the network.
func (r *Remote) NetworkFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringSliceVar(&r.Servers, "server", nil,
		"send the command to the remote API at this `URL`. If you list several URLs with commas, geodns finds the primary server "+
			"among them (default: $GEODNS_SERVER)")
	flags.StringVar(&r.TokenFile, "token-file", "",
		"with --server, read the API token from this `FILE` (default: $GEODNS_TOKEN_FILE, or the text of $GEODNS_TOKEN)")
	flags.StringVar(&r.CAFile, "ca-file", "", "with --server, trust only the certificates in this PEM `FILE` (default: $GEODNS_CA_FILE)")
}

// overNetwork returns a client for the servers in the flags or the environment, or nil for the control socket.
func (n *network) overNetwork(cmd *cobra.Command) (*control.Client, error) {
	flags := cmd.Flags()
	local, named := flags.Changed("socket") || flags.Changed("config"), flags.Changed("server")
	list := strings.Join(n.Servers, ",")
	thisServer, _ := flags.GetBool("local") // not every command has it
	if !named && !local && !thisServer && flags.Lookup("server") != nil {
		list = os.Getenv("GEODNS_SERVER")
	}
	servers := strings.Fields(strings.ReplaceAll(list, ",", " "))
	switch {
	case named && thisServer:
		return nil, Usagef("--server cannot be combined with --local")
	case named && local:
		return nil, Usagef("--server cannot be combined with --socket or --config")
	case len(servers) == 0 && (named || n.TokenFile != "" || n.CAFile != ""):
		return nil, Usagef("no server is given; use --server URL, or set GEODNS_SERVER")
	case len(servers) == 0:
		return nil, nil
	}
	token, err := n.token()
	if err != nil {
		return nil, err
	}
	roots, err := n.roots()
	if err != nil {
		return nil, err
	}
	c, err := control.NewRemoteClient(servers, token, roots)
	if err != nil {
		return nil, AsUsage(err)
	}
	return c, nil
}

// roots returns the certificate authorities to trust, or nil for the system's.
func (n *network) roots() (*x509.CertPool, error) {
	file := cmp.Or(n.CAFile, os.Getenv("GEODNS_CA_FILE"))
	if file == "" {
		return nil, nil
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the certificate authority: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(bulkinput.Decode(data)) {
		return nil, fmt.Errorf("%s has no certificate in PEM format", file)
	}
	return pool, nil
}
