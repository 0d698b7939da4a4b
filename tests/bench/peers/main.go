//go:build linux

// Command peers compares geodns with gdnsd, NSD and Knot. The servers take turns on one CPU, while a
// load generator on another overloads them over a veth. Both ends are in new network namespaces. It
// needs root; run it with make bench-peers.
package main

import (
	"cmp"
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
	// slice is the length of one measurement. Medians of short ones ignore a virtual machine's stalls.
	slice = 500 * time.Millisecond
	// patience limits the wait for a server to start or stop.
	patience = time.Minute
)

type options struct {
	geodns, database, plot string
	servers, workloads     []string
	rounds, rate           int
	duration               time.Duration
}

// result holds all measurements of one server under one workload.
type result struct {
	server, workload    string
	rates, delays, mibs []float64
	saturated           int // slices in which the server could not keep up
	octets              int // the mean size of a response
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
	choose("servers", &o.servers, geodnsLog)
	choose("workloads", &o.workloads, small, large)
	flag.StringVar(&o.geodns, "geodns", "bin/geodns", "the binary to measure")
	flag.StringVar(&o.database, "database", "", "a city database (.mmdb); by default, one is generated")
	flag.StringVar(&o.plot, "plot", "bin/peers.svg", "the plot to write")
	flag.IntVar(&o.rounds, "rounds", 3, "how often each server is started")
	flag.IntVar(&o.rate, "rate", 900_000, "the most queries to send per second")
	flag.DurationVar(&o.duration, "for", 3*time.Second, "how long to measure in each round")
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
	if o.rounds < 1 || o.rate < 1 || o.duration < slice {
		return fmt.Errorf("-rounds and -rate must be positive, and -for at least %v", slice)
	}
	var results []*result
	for _, w := range o.workloads {
		for _, s := range o.servers {
			if supports(s, w) {
				results = append(results, &result{server: s, workload: w})
			}
		}
	}
	if len(results) == 0 {
		return errors.New("none of these servers supports any of these workloads")
	}
	if o.geodns, err = filepath.Abs(o.geodns); err != nil {
		return err
	}
	b := &bench{options: o, samples: map[string]*sample{}}
	if b.dir, err = os.MkdirTemp("", "peers"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	if err := b.connect(); err != nil {
		return err
	}
	if err := b.writeData(); err != nil {
		return err
	}
	for round := range o.rounds {
		for _, r := range results {
			if err := b.measure(ctx, r); err != nil {
				return fmt.Errorf("%s, %s: %w", r.server, r.workload, err)
			}
			fmt.Fprintf(os.Stderr, "round %d: %-8s %-10s %7.0f\n", round+1, r.workload, r.server, median(r.rates[len(r.rates)-int(o.duration/slice):]))
		}
	}
	printTable(os.Stdout, results)
	fmt.Println("plot:", o.plot)
	return errors.Join(os.MkdirAll(filepath.Dir(o.plot), 0o755), os.WriteFile(o.plot, plot(results), 0o644))
}

// bench holds what all runs share.
type bench struct {
	options
	dir            string
	client, server *place
	generator      *generator
	samples        map[string]*sample // by workload
}

// measure starts a server, overloads it and stops it.
func (b *bench) measure(ctx context.Context, r *result) (err error) {
	p, err := b.start(r.server, r.workload)
	if err != nil {
		return err
	}
	defer func() {
		if p.stop(); err != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w; its log:\n%s", err, p.log())
		}
	}()
	queries := frames(r.workload)
	b.generator.names = drawnNames(r.workload)
	load := func(rate int, d time.Duration) (t tally) {
		_ = b.client.do(func() error {
			t = b.generator.run(queries, rate, d)
			return nil
		})
		return t
	}
	for end := time.Now().Add(patience); load(1000, 50*time.Millisecond).positive == 0 || r.server == geodnsXDP && !strings.Contains(p.log(), "xdp-started"); {
		if ctx.Err() != nil || p.exited() || time.Now().After(end) || strings.Contains(p.log(), "xdp-unavailable") {
			return cmp.Or(ctx.Err(), errors.New("the server did not start"))
		}
	}
	p.settle(ctx)
	// Knot pins itself to CPU 0 when it starts.
	if err := p.pin(b.server.cpu); err != nil {
		return err
	}
	if err := b.check(r, queries); err != nil {
		return err
	}
	load(b.rate, slice) // warms caches, and lets a server adapt to the overload
	for range b.duration / slice {
		t := load(b.rate, slice)
		// Errors and truncated responses are cheaper than answers.
		if ctx.Err() != nil || t.positive < t.responses*9/10 || t.responses == 0 {
			return cmp.Or(ctx.Err(), fmt.Errorf("only %d of %d responses had a complete answer", t.positive, t.responses))
		}
		r.rates, r.delays = append(r.rates, float64(t.responses)/slice.Seconds()), append(r.delays, median(t.delays))
		if t.responses < t.sent*97/100 {
			r.saturated++
		}
	}
	r.mibs = append(r.mibs, p.mib())
	return nil
}

func median(values []float64) float64 {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}
