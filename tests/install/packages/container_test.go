//go:build packages

package packages

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"geodns/tests/harness/project"
)

var containerFiles = project.Path("packaging/container/")

// Nested containers have no overlay file system or cgroup controllers, and cannot raise limits.
const podmanSetup = `
printf '[storage]\ndriver="vfs"\ngraphroot="/var/lib/containers"\nrunroot="/run/containers"\n' >/etc/containers/storage.conf
printf '[containers]\ncgroups="disabled"\ndefault_ulimits=["nofile=4096:4096","nproc=4096:4096"]\n' >/etc/containers/containers.conf
dpkg -x geodns_*.deb unpacked; mv unpacked/usr/bin .
podman import -q base.tar localhost/base`

// nestedBuild keeps no layers, because each would be a full copy. A build ignores containers.conf, and crun would
// need a cgroup and higher limits for it. So the build runs in a chroot.
const nestedBuild = `podman build --layers=false --isolation chroot --ulimit nofile=4096:4096 --ulimit nproc=4096:4096 \
	--build-arg BASE=localhost/base `

// TestContainer builds both images as docs/containers.md does, and runs them with Podman.
func TestContainer(t *testing.T) {
	m := boot(t, "192.0.2.53")
	for _, file := range []string{"packaging", "docs", "LICENSE", "NOTICE"} {
		m.copy(project.Path(file), "/root")
	}
	base := exec.Command("./machine", "base", containerFiles+"Containerfile")
	base.Stderr = os.Stderr
	archive, err := base.Output()
	m.must(err)
	m.copy(strings.TrimSpace(string(archive)), "/root/base.tar")
	m.run(podmanSetup)
	build := func(options string) {
		command := strings.Replace(documentedIn(t, "containers.md", "Build the image"), "podman build", nestedBuild+options, 1)
		_, err := m.tryFor(15*time.Minute, command)
		m.must(err)
	}
	subtest := func(name string, test func(*machine)) {
		t.Run(name, func(t *testing.T) { test(&machine{t: t, pid: m.pid}) })
	}
	layOutConfigMaps(m)
	build("--target small")
	subtest("small", runsAlone)
	build("")
	subtest("full", func(m *machine) {
		runsAlone(m)
		// Unlike Podman, Docker adds no writable directories to a read-only root.
		m.run(strings.Replace(documentedIn(t, "containers.md", "Run one container"), "--read-only", "--read-only --read-only-tmpfs=false", 1))
		m.await("podman exec geodns geodns backup - | tar -t", "^var/lib/geodns/geodns.db$")
		m.expect("podman exec geodns cat /usr/share/doc/geodns/docs/runbooks/lost-primary.md", "^# ")
		m.run("podman rm -f geodns")
	})
	m.run(companySetup)
	subtest("compose", runsWithCompose)
	subtest("pod", runsAsPod)
	subtest("pod with git", runsAsPodWithGit)
}

// layOutConfigMaps writes the ConfigMaps and the Secret of the manifests, as the kubelet would.
func layOutConfigMaps(m *machine) {
	m.run(`mkdir -p /srv/secret; bin/geodns fleet keygen >/srv/secret/fleet.key; chown -R :65532 /srv/secret; chmod 440 /srv/secret/*
		mkdir -p /srv/zones/..1 /srv/config; ln -s ..1 /srv/zones/..data; ln -s ..data/example.org.zone /srv/zones`)
	f, err := os.Open(containerFiles + "kubernetes.yaml")
	m.must(err)
	defer f.Close()
	manifests := yaml.NewDecoder(f)
	for _, dir := range []string{"/srv/zones/..1/", "/srv/config/"} {
		var configMap struct{ Data map[string]string }
		m.must(manifests.Decode(&configMap))
		for name, text := range configMap.Data {
			m.must(os.WriteFile(m.path(dir+name), []byte(text), 0o644))
		}
	}
}

func runsAlone(m *machine) {
	m.run(documentedIn(m.t, "containers.md", "Run one container"))
	m.await("ask -p 5353 www.example.org", "^192.0.2.10$")
	m.expect("cat /proc/$(pgrep -x geodns)/status", `(?s)Uid:\t65532.*CapEff:\t0+$`)
	m.expect("podman exec geodns geodns version", `\Ageodns 9\.0\.0$`)
	m.await("podman exec geodns geodns zone history example.org", "file")
	m.expect("stat -c %u /proc/$(pgrep -x geodns)/root/var/log/geodns", "^65532$")
	m.expect("podman stop geodns; podman wait geodns; podman rm geodns", "^0$")
}

// inPod has the options and mounts that all containers of a pod share.
const inPod = `podman run --network host --read-only --read-only-tmpfs=false --cap-drop all \
	-v /srv/config:/etc/geodns:ro -v /srv/secret:/run/secrets/geodns:ro -v /srv/geodns/ca:/usr/local/share/ca-certificates:ro `

func runsAsPod(m *machine) {
	m.run(inPod + "-d --name pod -v /srv/zones:/zones:ro -v pod:/var/lib/geodns geodns serve --name geodns-0")
	m.await("ss -Hltun sport = 7946", `(?s):7946.*:7946`)
	m.await("podman exec pod geodns promote", "geodns-0 is the primary now")
	m.await("curl -fs 192.0.2.53:8053/healthz; ask -p 5353 www.example.org", "192.0.2.10$")
	for _, n := range []string{"2", "3"} {
		m.run("n=" + n + `; cd /srv/zones; cp -rL ..data ..$n
			sed -i "s/^www.*/www A 192.0.2.$n/" ..$n/*; cp ..$n/{example.org,new$n.example}.zone
			ln -s ..$n ..data_tmp; mv -T ..data_tmp ..data; ln -s ..data/new$n.example.zone .; rm -r ..$((n-1))`)
		m.await("ask -p 5353 www.example.org www.new"+n+".example", `\A(192.0.2.`+n+`\n?){2}\z`)
	}
	m.run("podman rm -f pod")
}

// runsAsPodWithGit runs the containers of kustomization.yaml. They reach git over HTTPS, with the company's CA.
func runsAsPodWithGit(m *machine) {
	var kustomization struct{ Patches []struct{ Patch string } }
	text, err := os.ReadFile(containerFiles + "kustomization.yaml")
	m.must(err)
	m.must(yaml.Unmarshal(text, &kustomization))
	script, err := yaml.PathString("$.spec.template.spec.initContainers[0].command[2]")
	m.must(err)
	var clone string
	m.must(script.Read(strings.NewReader(kustomization.Patches[0].Patch), &clone))
	m.must(os.WriteFile(m.path("/root/clone"), []byte(clone), 0o644))

	const withSecret = inPod + "-v /srv/git-secret:/run/secrets/git:ro "
	m.run(`git init -q --bare -b main /srv/www/zones.git; mv /srv/www/zones.git/hooks/post-update{.sample,}
		git clone -q /srv/www/zones.git zones; cp /srv/zones/..data/example.org.zone zones
		git -C zones add .; git -C zones commit -qm first; git -C zones push -q origin HEAD:main
		install -d -m 2777 -g 65532 /srv/checkout; mkdir /srv/git-secret; echo https://192.0.2.80/zones.git >/srv/git-secret/url`)
	for range 2 { // a pod that restarts has its checkout already
		m.run(withSecret + `--rm -v /srv/checkout:/git --entrypoint sh geodns -ec "$(cat clone)"`)
	}
	m.run(inPod + "-d --name pod -v /srv/checkout/zones:/zones:ro -v pod-git:/var/lib/geodns geodns serve --name geodns-0")
	m.await("podman exec pod geodns promote", "geodns-0 is the primary now")
	m.run(withSecret + "-d --name puller -v /srv/checkout/zones:/zones -v pod-git:/var/lib/geodns:ro geodns pull --every 1s")
	m.run("cd zones; echo 'new A 192.0.2.7' >>example.org.zone; git commit -qam new; git push -q origin HEAD:main")
	m.await("podman logs puller; ask -p 5353 new.example.org", `\Achecked out commit \w+\n192.0.2.7\z`)
}
