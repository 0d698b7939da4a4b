//go:build linux

// Command peers compares geodns with gdnsd, NSD and Knot. All servers of a workload run on one CPU,
// and a load generator on another overloads them in short turns. A machine whose speed varies then
// slows them alike, so each ratio is taken within a round. Every server has its own network namespace
// and veth. For TCP and TLS, see streams.go. It needs root; run it with make bench PART=peers.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// warmUp begins each turn. Its responses are not counted, because the last server is still emptying
	// its buffer, and this one is filling its own.
	warmUp = 100 * time.Millisecond
	// turn is how long responses are counted after that. Those that arrive after the load are not: they
	// would only measure the size of the buffer.
	turn = 300 * time.Millisecond
	// sustained is the overload after which the delay is measured, so that a server has adapted to it.
	sustained = time.Second
	// patience limits the wait for a server to start or stop.
	patience = time.Minute
)

type options struct {
	geodns, base, database, plot string
	servers, workloads           []string
	starts, rounds, rate         int
}

// result holds all measurements of one server under one workload.
type result struct {
	server, workload string
	rates            []float64 // one for each round
	starts           int       // how often the server was started; each start has as many rounds
	saturated        int       // rounds in which the server could not keep up
	octets           int       // the mean size of a response
	delay            float64   // in milliseconds
	mib              float64
}

func main() {
	o := options{servers: serverNames(), workloads: workloadNames()}
	// The optional ones compare geodns with itself.
	choose := func(name string, list *[]string, optional ...string) {
		all := slices.Concat(*list, optional)
		flag.Func(name, "a selection of "+strings.Join(all, ","), func(value string) error {
			*list = strings.Split(value, ",")
			if i := slices.IndexFunc(*list, func(s string) bool { return !slices.Contains(all, s) }); i >= 0 {
				return fmt.Errorf("%q is unknown", (*list)[i])
			}
			return nil
		})
	}
	choose("servers", &o.servers, geodnsLog, geodnsOpen, geodnsBase)
	choose("workloads", &o.workloads, small, large)
	flag.StringVar(&o.geodns, "geodns", "bin/geodns", "the binary to measure")
	flag.StringVar(&o.base, "base", "", "another build, to run as the server "+geodnsBase)
	flag.StringVar(&o.database, "database", "", "a city database (.mmdb); by default, one is generated")
	flag.StringVar(&o.plot, "plot", "bin/peers.svg", "the plot to write")
	flag.IntVar(&o.starts, "starts", 5, "how often each server is started anew")
	flag.IntVar(&o.rounds, "rounds", 10, "how often each server is overloaded after each start")
	flag.IntVar(&o.rate, "rate", 900_000, "the most queries to send per second")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	if min(o.starts, o.rounds, o.rate) < 1 {
		return errors.New("-starts, -rounds and -rate must be positive")
	}
	if slices.Contains(o.servers, geodnsBase) != (o.base != "") {
		return fmt.Errorf("-base and the server %s need each other", geodnsBase)
	}
	var results []*result
	for _, w := range o.workloads {
		for _, s := range o.servers {
			if supports(s, w) {
				results = append(results, &result{server: s, workload: w, starts: o.starts})
			}
		}
	}
	if len(results) == 0 {
		return errors.New("none of these servers supports any of these workloads")
	}
	if o.geodns, err = filepath.Abs(o.geodns); err != nil {
		return err
	}
	if o.base, err = filepath.Abs(o.base); err != nil {
		return err
	}
	b := &bench{options: o, samples: map[string]*sample{}}
	if b.dir, err = os.MkdirTemp("", "peers"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := b.chooseCPUs(); err != nil {
		return err
	}
	if err := errors.Join(b.writeData(), b.writeStreamData()); err != nil {
		return err
	}
	// A server's speed differs from one process to the next, which more rounds would not show.
	for start := range o.starts {
		for _, group := range groups(results) {
			fmt.Fprintf(os.Stderr, "start %d of %d: measuring %s\n", start+1, o.starts, group[0].workload)
			if err := b.compare(ctx, group); err != nil {
				return err
			}
		}
	}
	return report(results, o.plot)
}

// report prints the tables, and plots the results under overload.
func report(results []*result, plotFile string) error {
	var byRate, byCPU []*result
	for _, r := range results {
		if comparesCPU(r.workload) {
			byCPU = append(byCPU, r)
		} else {
			byRate = append(byRate, r)
		}
	}
	if len(byCPU) > 0 {
		printCPUTable(os.Stdout, byCPU)
		fmt.Println()
	}
	if len(byRate) == 0 {
		return nil
	}
	printTable(os.Stdout, byRate)
	fmt.Println("plot:", plotFile)
	return errors.Join(os.MkdirAll(filepath.Dir(plotFile), 0o755), os.WriteFile(plotFile, plot(byRate), 0o644))
}

// groups splits the results into those that are compared with each other.
func groups(results []*result) (all [][]*result) {
	for _, r := range results {
		if i := slices.IndexFunc(all, func(group []*result) bool { return group[0].comparable(r) }); i >= 0 {
			all[i] = append(all[i], r)
		} else {
			all = append(all, []*result{r})
		}
	}
	return all
}

// comparable reports whether two results have the same queries, or differ only in the size of the zone.
func (r *result) comparable(other *result) bool {
	return r.workload == other.workload || drawnNames(r.workload) > 0 && drawnNames(other.workload) > 0
}
