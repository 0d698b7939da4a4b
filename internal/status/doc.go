// Package status groups what people see of a running server: the status and its page, the commands of the control socket,
// metrics, incidents and notifications.
//
// These packages read the state of the services, and change it only through commands.
package status
