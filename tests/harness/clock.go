package harness

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"
)

// Time namespaces don't cover the wall clock, and Go does not call libc, which rules out faketime.
// So the test patches the runtime's time.now in the running process, as a debugger would. As in a
// real step, the monotonic clock is unaffected. The server needs no hook or special build.

// findClock returns the address of the RET instruction of time.now. The code after it runs only
// on kernels without a vDSO, and may be overwritten.
func findClock(program string) (int64, error) {
	f, err := elf.Open(program)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	text, lines := f.Section(".text"), f.Section(".gopclntab")
	if f.Machine != elf.EM_X86_64 || f.Type != elf.ET_EXEC || lines == nil {
		return 0, errors.New("not a position-dependent amd64 program")
	}
	data, err := lines.Data()
	if err != nil {
		return 0, err
	}
	table, err := gosym.NewTable(nil, gosym.NewLineTable(data, text.Addr))
	if err != nil {
		return 0, err
	}
	if now := table.LookupFunc("time.now"); now != nil {
		code := make([]byte, now.End-now.Entry)
		_, err := text.ReadAt(code, int64(now.Entry-text.Addr))
		// RET; MOVL $SYS_clock_gettime, AX
		if i := bytes.Index(code, []byte("\xc3\xb8\xe4\x00\x00\x00")); i >= 0 {
			return int64(now.Entry) + int64(i), err
		}
	}
	return 0, errors.New("the code of time.now is not recognised")
}

// SetClock sets the offset of the process's wall clock, from zero or back to zero. Only a single
// octet changes in code that may be running.
func (m *Machine) SetClock(offset time.Duration) error {
	ret, err := findClock(fmt.Sprintf("/proc/%d/exe", m.Pid()))
	if err != nil {
		return err
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", m.Pid()), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer memory.Close()
	first := byte(0xc3) // RET
	if offset != 0 {
		first = 0x90 // NOP; ADDQ $seconds, AX; RET
		code := binary.LittleEndian.AppendUint32([]byte{0x48, 0x05}, uint32(offset/time.Second))
		if _, err := memory.WriteAt(append(code, 0xc3), ret+1); err != nil {
			return err
		}
	}
	_, err = memory.WriteAt([]byte{first}, ret)
	return err
}
