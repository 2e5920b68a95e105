// Command load is the load generator of `make bench-cluster`. It drives Hearth and etcd with the same closed loop, each
// through the client that its users have: Hearth over HTTP/1.1, etcd over gRPC with etcd's own client library.
//
//	load follower ADDRESS...                                   prints the address of an etcd member that is not the leader
//	load hearth|etcd write|read ADDRESS[,ADDRESS...] CALLERS   generates load, and sends the requests to the addresses in turn
//
// Each line of standard input is a duration such as "1000ms". The program generates load for that long, then prints one
// line of JSON. It ends at the end of its input, and with exit status 1 at the first request that fails.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const requestTimeout = 30 * time.Second

// An operation is one request. Each caller has its own key, and every write has a new value.
type operation func(ctx context.Context, key, value string) error

// A slice is the result of one period of load. Times are in microseconds.
type slice struct {
	Span      int64   `json:"span"`
	Latencies []int64 `json:"latencies"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "load:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) > 1 && args[0] == "follower" {
		return printFollower(args[1:])
	}
	if len(args) != 4 {
		return errors.New("usage: load follower ADDRESS... | load hearth|etcd write|read ADDRESS[,ADDRESS...] CALLERS")
	}
	callers, err := strconv.Atoi(args[3])
	if err != nil || callers < 1 {
		return fmt.Errorf("CALLERS must be a positive number, not %q", args[3])
	}
	target, err := connect(args[0], strings.Split(args[2], ","), callers)
	if err != nil {
		return err
	}
	op, known := map[string]operation{"write": target.write, "read": target.read}[args[1]]
	if !known {
		return fmt.Errorf("the operation must be write or read, not %q", args[1])
	}
	sent := make([]int, callers)
	// One write by each caller creates the keys that reads ask for.
	if _, err := generate(target.write, sent, 0); err != nil {
		return err
	}
	input := bufio.NewScanner(os.Stdin)
	for input.Scan() {
		duration, err := time.ParseDuration(input.Text())
		if err != nil {
			return err
		}
		result, err := generate(op, sent, duration)
		if err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
			return err
		}
	}
	return input.Err()
}

// generate runs one caller for each counter in sent. A caller sends its next request when the last one is answered.
func generate(op operation, sent []int, duration time.Duration) (slice, error) {
	latencies, failures := make([][]int64, len(sent)), make([]error, len(sent))
	var callers sync.WaitGroup
	start := time.Now()
	for caller := range sent {
		callers.Go(func() {
			key := "bench.p" + strconv.Itoa(caller)
			for {
				sent[caller]++
				begin := time.Now()
				ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
				failures[caller] = op(ctx, key, "value "+strconv.Itoa(sent[caller]))
				cancel()
				latencies[caller] = append(latencies[caller], time.Since(begin).Microseconds())
				if failures[caller] != nil || time.Since(start) >= duration {
					return
				}
			}
		})
	}
	callers.Wait()
	return slice{time.Since(start).Microseconds(), slices.Concat(latencies...)}, errors.Join(failures...)
}
