package harness

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"geodns/tests/harness/thirdparty"
)

// Spec describes the server that a scenario needs.
type Spec struct {
	// Dir contains the zones directory and the server's working files.
	Dir string
	// Config replaces the generated geodns configuration. @PORT@ is expanded to the port.
	Config string
	// Unloaded lists zones that are expected to fail loading, so Start does not wait for them.
	Unloaded []string
	// NSID, Version and ID optionally set the server's identity.
	NSID, Version, ID string
	// Idle is the TCP idle timeout in seconds, or 0 for the server's default.
	Idle int
	// Probes is the number of outgoing sockets allowed for contacting nodes and secondaries.
	Probes int
	// Relative passes the configuration file by its name, so that geodns shows no temporary paths.
	Relative bool
	// Additional makes NSD send additional data other than glue, and with it the NS records of the apex.
	Additional bool
	// database replaces the built-in geography beside networks.csv, in the generated configuration.
	database string
}

// has reports whether a scenario has a file.
func (s Spec) has(name string) bool {
	_, err := os.Stat(filepath.Join(s.Dir, name))
	return err == nil
}

// zone is a zone file and the name that it is served as.
type zone struct{ name, file string }

// zones lists the zone files of a scenario: NAME.zone, root.zone for the root.
func (s Spec) zones() ([]zone, error) {
	files, err := filepath.Glob(filepath.Join(s.Dir, "zones", "*.zone"))
	if err != nil || len(files) == 0 {
		return nil, fmt.Errorf("no zones/*.zone in %s: %w", s.Dir, os.ErrNotExist)
	}
	var zs []zone
	for _, f := range files {
		name := strings.TrimSuffix(filepath.Base(f), ".zone") + "."
		if name == "root." {
			name = "."
		}
		zs = append(zs, zone{name, f})
	}
	return zs, nil
}

// command writes the configuration for a server and returns its command.
// state is a folder with a short path, for sockets.
func (t Target) command(s Spec, port int, state string) ([]string, error) {
	if t.Kind == Gdnsd {
		args, err := gdnsdCommand(s, port, state)
		return append([]string{t.Binary}, args...), err
	}
	zs, err := s.zones()
	if err != nil {
		return nil, err
	}
	listen := []string{fmt.Sprint("127.0.0.1:", port)}
	switch t.Kind {
	case Knot:
		return configureKnot(s, listen, state, zs).Prepare()
	case NSD:
		return configureNSD(s, listen, state, zs).Prepare()
	case BIND:
		return configureBIND(s, listen, state, zs).Prepare()
	}
	conf := geodnsConfig(s, port, state)
	if !strings.Contains(conf, "store:") || !strings.Contains(conf, "control:") {
		return nil, errors.New(`set "store" and "control" in the configuration, or the test uses those of the machine's own server`)
	}
	file := filepath.Join(s.Dir, "geodns.yaml")
	argument := file
	if s.Relative {
		argument = filepath.Base(file)
	}
	return []string{t.Binary, "serve", "--config", argument}, os.WriteFile(file, []byte(conf), 0o644)
}

func geodnsConfig(s Spec, port int, state string) string {
	var geography string
	if s.database != "" {
		geography = fmt.Sprintf("geo: {database: %s}\n", s.database)
	}
	if s.Config != "" {
		return strings.ReplaceAll(s.Config, "@PORT@", fmt.Sprint(port)) + geography
	}
	var b strings.Builder
	fmt.Fprintf(&b, "listen: [\"127.0.0.1:%d\"]\nzones: zones\n", port)
	fmt.Fprintf(&b, "store: %s/geodns.db\ncontrol: %s/control.sock\n", state, state)
	switch {
	case !s.has("networks.csv"):
		b.WriteString(geography)
	case s.database != "":
		fmt.Fprintf(&b, "geo: {networks: networks.csv, database: %s}\n", s.database)
	default:
		b.WriteString("geo: {networks: networks.csv}\n")
	}
	fmt.Fprintf(&b, "http: \"\"\nidentity: {nsid: %q, version: %q, id-server: %q}\n", s.NSID, s.Version, s.ID)
	if s.Idle > 0 {
		fmt.Fprintf(&b, "limits: {tcp-idle: %ds}\n", s.Idle)
	}
	return b.String()
}

func configureKnot(s Spec, listen []string, state string, zs []zone) thirdparty.Knot {
	var b strings.Builder
	b.WriteString("  edns-client-subnet: on\n  answer-rotation: on\n  udp-workers: 1\n  tcp-workers: 1\n")
	for key, value := range map[string]string{"nsid": s.NSID, "version": s.Version, "identity": s.ID} {
		if value == "" {
			value = `""`
		}
		fmt.Fprintf(&b, "  %s: %s\n", key, value)
	}
	if s.Idle > 0 {
		fmt.Fprintf(&b, "  tcp-idle-timeout: %d\n  tcp-io-timeout: %d\n", s.Idle, s.Idle*1000)
	}
	zones := "template:\n  - id: default\n    zonefile-sync: -1\n    journal-content: none\nzone:\n"
	for _, z := range zs {
		zones += fmt.Sprintf("  - domain: %s\n    file: %s\n", z.name, z.file)
	}
	return thirdparty.Knot{Dir: state, Listen: listen, Options: b.String(), Config: zones}
}

func configureNSD(s Spec, listen []string, state string, zs []zone) thirdparty.NSD {
	var b strings.Builder
	fmt.Fprintf(&b, "  zonesdir: %q\n  refuse-any: no\n  round-robin: yes\n", s.Dir)
	if !s.Additional {
		b.WriteString("  minimal-responses: yes\n")
	}
	if s.NSID != "" {
		fmt.Fprintf(&b, "  nsid: \"ascii_%s\"\n", s.NSID)
	}
	if s.Version != "" {
		fmt.Fprintf(&b, "  version: %q\n", s.Version)
	} else {
		b.WriteString("  hide-version: yes\n")
	}
	if s.ID != "" {
		fmt.Fprintf(&b, "  identity: %q\n", s.ID)
	} else {
		b.WriteString("  hide-identity: yes\n")
	}
	if s.Idle > 0 {
		fmt.Fprintf(&b, "  tcp-timeout: %d\n", s.Idle)
	}
	var zones string
	for _, z := range zs {
		zones += fmt.Sprintf("zone:\n  name: %q\n  zonefile: %q\n", z.name, z.file)
	}
	return thirdparty.NSD{Dir: state, Listen: listen, Options: b.String(), Config: zones}
}

func configureBIND(s Spec, listen []string, state string, zs []zone) thirdparty.BIND {
	var b strings.Builder
	b.WriteString(" minimal-responses no-auth;\n minimal-any yes;\n notify no;\n empty-zones-enable no;\n")
	b.WriteString(" max-udp-size 1232;\n max-records-per-type 0;\n check-names primary ignore;\n check-mx ignore;\n check-wildcard no;\n check-sibling no;\n check-integrity no;\n allow-transfer { none; };\n")
	for key, value := range map[string]string{"version": s.Version, "server-id": cmp.Or(s.NSID, s.ID)} {
		if value == "" {
			fmt.Fprintf(&b, " %s none;\n", key)
		} else {
			fmt.Fprintf(&b, " %s %q;\n", key, value)
		}
	}
	if s.Idle > 0 {
		fmt.Fprintf(&b, " tcp-idle-timeout %d;\n tcp-initial-timeout %d;\n", s.Idle*10, max(s.Idle*10, 25))
	}
	var zones string
	for _, z := range zs {
		zones += fmt.Sprintf("zone %q { type primary; file %q; };\n", z.name, z.file)
	}
	return thirdparty.BIND{Dir: state, Listen: listen, Options: b.String(), Config: zones}
}
