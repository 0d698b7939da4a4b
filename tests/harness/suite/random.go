package suite

import (
	"iter"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// EnvSeed is the environment variable with the seed of all random tests.
const EnvSeed = "GEODNS_TEST_SEED"

// defaultSeed is fixed, so that a failure in make test points to the change under test.
const defaultSeed = 1

// Seed returns the seed of this run, and logs it. make conformance repeats each test that calls Seed, Rand or
// Seeds with new seeds, so the test must pass with any of them.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := uint64(number(t, EnvSeed, defaultSeed))
	t.Logf("%s=%d", EnvSeed, seed)
	return seed
}

// Rand returns a generator for the seed of this run. Generators with different streams are independent.
func Rand(t testing.TB, stream uint64) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), stream))
}

// Seeds returns n consecutive seeds, of which the first is that of this run.
func Seeds(t testing.TB, n int) iter.Seq[uint64] {
	t.Helper()
	first := Seed(t)
	return func(yield func(uint64) bool) {
		for i := range uint64(n) {
			if !yield(first + i) {
				return
			}
		}
	}
}

// Count returns how often a random test repeats its step: quick in make test, and long in one round of the part
// Random. EnvSize overrides both.
func Count(t testing.TB, quick, long int) int {
	t.Helper()
	if Random.Chosen() {
		return Size(t, long)
	}
	return Size(t, quick)
}

// number returns the positive number in an environment variable, if that is set.
func number(t testing.TB, variable string, otherwise int) int {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s=%q is not a positive number", variable, text)
	}
	return n
}
