package control

// Question holds the parameters of GET /v1/explain, in command-line syntax. Type and Client may be empty.
type Question struct {
	Name, Type string
	Client     string // source address
	ECS        string // optional client subnet
	Draw       string // random input for the selection; generated if empty
}
