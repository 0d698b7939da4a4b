package lab

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strconv"
	"testing"

	"geodns/tests/harness"
)

// This file has the HTTP clients of Go and Java, which choose among addresses differently from curl.

// goClientName is the program name under which the test binary is the Go client.
const goClientName = "lab-go-client"

func goClient(c *client, address string, n int) []string {
	cmd := exec.Command("/proc/self/exe", address, strconv.Itoa(n))
	cmd.Args[0] = goClientName
	return c.outcomes(c.outputOf(cmd), n)
}

func goClientMain(address, count string) {
	n, _ := strconv.Atoi(count)
	// Unlike the default transport, this one ignores proxies in the environment.
	direct := http.Client{Transport: &http.Transport{}}
	for range n {
		response, err := direct.Get(address)
		if err != nil {
			fmt.Printf("|%v\n", err)
			continue
		}
		body, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		fmt.Printf("%s|\n", body)
	}
}

// javaClient turns off Java's own cache, which keeps an address for 30 seconds whatever its TTL.
func javaClient(c *client, address string, n int) []string {
	output := c.output("java", "-Dsun.net.inetaddr.ttl=0", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-cp", ".", "Get", address, strconv.Itoa(n))
	return c.outcomes(output, n)
}

func TestGoClient(t *testing.T) {
	t.Parallel()
	for _, w := range []website{deadNodes, nearestSite} {
		w.agent = goClient
		compare(t, w.named("Go, ").faults())
	}
}

func TestJavaClient(t *testing.T) {
	t.Parallel()
	for _, w := range []website{deadNodes, nearestSite} {
		w.agent = javaClient
		w.places = w.places[:min(1, len(w.places))]
		w.better = []string{"kill", "slow"}
		w.exceptions = []exception{{phase: "just killed", why: "Java tries only the first address, so both runs lose requests at random"}}
		s := w.named("Java, ").faults()
		s.resolvers = fourResolvers
		serve := s.setUp
		s.setUp = func(r *run) {
			harness.MustRun(r, "javac", "-J-XX:TieredStopAtLevel=1", "-d", r.dir, "testdata/Get.java")
			serve(r)
		}
		compare(t, s)
	}
}
