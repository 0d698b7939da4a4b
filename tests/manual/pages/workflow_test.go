package pages

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/project"
)

// workflowCheck runs the check step of docs/review.yml in a directory.
func workflowCheck(t *testing.T, dir string) (string, error) {
	step := regexp.MustCompile(`run: geodns (check .*)`).FindStringSubmatch(markdown.Read(t, "docs/review.yml", strings.NewReplacer()))
	cmd := exec.Command(target.Binary, strings.Fields(step[1])...)
	cmd.Dir = dir
	out, err := cmd.Output()
	return string(out), err
}

func TestSamplesPassTheWorkflow(t *testing.T) {
	t.Parallel()
	if out, _ := workflowCheck(t, project.Path("zones")); out != "" {
		t.Errorf("geodns check of the samples printed:\n%swant no warning", out)
	}
}

// Each recipe passes on a new installation with a secondary, once it has the sites and records that it names.
func TestRecipesPassTheWorkflow(t *testing.T) {
	t.Parallel()
	const config = `probe-allow: [127.0.0.0/8]
store: ""
checks: {db: {user: geodns, password: sample, networks: [127.0.0.0/8]}}
transfer: {allow: [192.0.2.54], notify: ["192.0.2.54:53"]}
`
	needs := [][2]string{ // a pattern in the recipe, and what it then needs
		{`check=web`, `web._check TXT "v=check2; type=http; port=8054"`},
		{`lon`, `lon._site TXT "v=site1; net=127.0.201.0/24; at=51.51,-0.13"`},
		{`nyc`, `nyc._site TXT "v=site1; net=127.0.202.0/24; at=40.71,-74.01"`},
		{`near\._steer`, `tyo._site TXT "v=site1; net=127.0.203.0/24; at=35.68,139.69"`},
		{`fra`, `fra._site TXT "v=site1; net=127.0.1.0/24; at=50.11,8.68"` + "\napp A 127.0.1.1\napp A 127.0.3.1"},
		{`dub`, `dub._site TXT "v=site1; net=127.0.2.0/24; at=53.35,-6.26"` + "\napp A 127.0.2.1"},
		{`iad|fra`, `iad._site TXT "v=site1; net=127.0.3.0/24; at=39.04,-77.49"`},
		{`ams`, `ams._site TXT "v=site1; net=127.0.4.0/24; at=52.37,4.90"` + "\nwww A 127.0.3.1\nwww A 127.0.4.1"},
	}
	tried := 0
	for _, page := range []string{"docs/steering.md", "docs/maps.md"} {
		_, section, _ := strings.Cut(markdown.Read(t, page, strings.NewReplacer()), "\n## Recipes\n")
		section, _, _ = strings.Cut(section, "\n## ")
		for part := range strings.SplitSeq(section, "\n### ") {
			recipe := regexp.MustCompile("(?s)```zone\n(.*?)```").FindStringSubmatch(part)
			if recipe == nil {
				continue
			}
			zone := "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\n" + recipe[1]
			for _, need := range needs {
				if owner, _, _ := strings.Cut(need[1], " "); regexp.MustCompile(need[0]).MatchString(recipe[1]) && !strings.Contains(zone, owner) {
					zone += need[1] + "\n"
				}
			}
			dir := t.TempDir()
			must(t, os.Mkdir(filepath.Join(dir, "zones"), 0o700))
			must(t, os.WriteFile(filepath.Join(dir, "zones", "example.org.zone"), []byte(zone), 0o600))
			must(t, os.WriteFile(filepath.Join(dir, "geodns.yaml"), []byte(config), 0o600))
			tried++
			if out, err := workflowCheck(t, dir); err != nil {
				t.Errorf("geodns check of a recipe in %s failed (%v), want it to pass; zone:\n%s\noutput:\n%s", page, err, zone, out)
			}
		}
	}
	if tried < 10 {
		t.Errorf("found %d recipes in docs/steering.md and docs/maps.md, want at least 10", tried)
	}
}
