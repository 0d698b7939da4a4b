// Package daemon wires the running server. It starts, connects and stops the services in the other
// groups, and reloads and upgrades them. It keeps no state of zones or nodes.
//
// Invariant: the server always answers as if it had just been started with the same files and
// store.
//
// serve starts each component after its dependencies. Each registers a shutdown function, and these
// run in reverse order. control.Commands lists all operations on the running server.
//
// # Upgrades
//
//   - startSuccessor starts the new process and sends it the sockets.
//   - There, takeStore parses the zone files and asks for the store.
//   - hold holds back commands and updates. Once they are stored, pause permanently stops all
//     changes. Queries are answered from the last Snapshot.
//   - In the new process, startServing answers queries, but accepts no changes yet.
//   - release stops reading, and relays the requests that waited at the gate.
//   - If the new process fails, resume hands over in the same way to a new instance in the old
//     process. No component needs to support being restarted.
//
// A server that finds its store locked uses the same handover within its process once the store is
// free. See locked.go.
package daemon
