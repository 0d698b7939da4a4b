package control

import (
	"math/rand/v2"

	"geodns/internal/resolver/explain"
)

// Question holds the parameters of GET /v1/explain, in command-line syntax.
type Question struct {
	Name, Type string
	Client     string // source address
	ECS        string // optional client subnet
	Draw       string // random input for the selection; generated if empty
}

// Parse parses q. draw is the random value used for steering, and is generated if q does
// not specify one.
func (q *Question) Parse() (asked explain.Query, draw uint64, err error) {
	asked, err = explain.Parse(q.Name, q.Type, q.Client, q.ECS)
	if err != nil {
		return asked, 0, err
	}
	draw = rand.Uint64()
	if q.Draw != "" {
		draw, err = explain.ParseDraw(q.Draw)
	}
	return asked, draw, err
}
