// Reads a history of operations on names as JSON from stdin, and prints Porcupine's verdict for each name.
package main

import (
	"encoding/json"
	"log"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

type operation struct {
	Name, Kind, Value, Expected string
	// "ok", "mismatch", or "unknown" for a write that may take effect at any later time or never.
	Outcome    string
	Start, End int64
}

// A register. Every written value is unique, so a value stands for its version.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(operation)
		switch {
		case op.Kind == "read":
			return state == op.Value, state
		case op.Kind == "write":
			return true, op.Value
		case state == op.Expected:
			return op.Outcome != "mismatch", op.Value
		default:
			return op.Outcome != "ok", state
		}
	},
}

// Each write of unknown outcome doubles the search. One whose value nobody has read may never have happened, so a history
// that is linearizable without those writes is linearizable with them. Only the whole history can be found illegal.
func check(operations []porcupine.Operation) porcupine.CheckResult {
	read := map[string]bool{}
	for _, each := range operations {
		if op := each.Input.(operation); op.Kind == "read" {
			read[op.Value] = true
		}
	}
	seen := slices.DeleteFunc(slices.Clone(operations), func(each porcupine.Operation) bool {
		op := each.Input.(operation)
		return op.Outcome == "unknown" && !read[op.Value]
	})
	if porcupine.CheckOperationsTimeout(register, seen, time.Minute) == porcupine.Ok {
		return porcupine.Ok
	}
	return porcupine.CheckOperationsTimeout(register, operations, time.Minute)
}

func main() {
	var history []operation
	if err := json.NewDecoder(os.Stdin).Decode(&history); err != nil {
		log.Fatal(err)
	}
	byName := map[string][]porcupine.Operation{}
	for _, op := range history {
		if op.Outcome == "unknown" {
			op.End = 1 << 62
		}
		byName[op.Name] = append(byName[op.Name], porcupine.Operation{Input: op, Call: op.Start, Return: op.End})
	}
	verdicts := map[string]porcupine.CheckResult{}
	for name, operations := range byName {
		verdicts[name] = check(operations)
	}
	if err := json.NewEncoder(os.Stdout).Encode(verdicts); err != nil {
		log.Fatal(err)
	}
}
