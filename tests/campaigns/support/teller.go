// The go-redis client of long_outages.py; tellers.py describes its interface.
package main

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

var ctx, name = context.Background(), os.Args[1]

func transfer(store *redis.Client, number int) (string, error) {
	err := store.Watch(ctx, func(tx *redis.Tx) error {
		length, err := tx.LLen(ctx, "ledger").Result()
		if err != nil {
			return err
		}
		balances, err := tx.MGet(ctx, "ann", "bob").Result()
		if err != nil {
			return err
		}
		ann, _ := strconv.Atoi(balances[0].(string))
		bob, _ := strconv.Atoi(balances[1].(string))
		time.Sleep(time.Duration(rand.Intn(100)) * time.Millisecond)
		amount := rand.Intn(ann+bob+1) - bob
		_, err = tx.TxPipelined(ctx, func(pipeline redis.Pipeliner) error {
			pipeline.Set(ctx, "ann", ann-amount, 0)
			pipeline.Set(ctx, "bob", bob+amount, 0)
			pipeline.RPush(ctx, "ledger", fmt.Sprintf("%d %s %d", length, name, number))
			return nil
		})
		return err
	}, "ledger")
	if err == redis.TxFailedErr {
		return "conflict", nil
	}
	return "done", err
}

// BLPop replaces ReadTimeout with its own timeout plus 10 s.
func pop(store *redis.Client, _ int) (string, error) {
	job, err := store.BLPop(ctx, time.Second, "jobs:"+name).Result()
	if err == redis.Nil {
		return "empty", nil
	} else if err != nil {
		return "", err
	}
	return "done " + job[1], nil
}

func repeat(kind string, step func(*redis.Client, int) (string, error), running *sync.WaitGroup) {
	defer running.Done()
	timeout, _ := time.ParseDuration(os.Getenv("TIMEOUT") + "s")
	store := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Getenv("PORT"), ReadTimeout: timeout})
	for number := 0; ; number++ {
		if _, err := os.Stat("stop"); err == nil {
			return
		}
		outcome, err := step(store, number)
		if err != nil {
			outcome = "error " + err.Error()
		}
		fmt.Println(kind, number, outcome)
		time.Sleep(20 * time.Millisecond)
	}
}

func main() {
	fmt.Println("version 0", redis.Version())
	var running sync.WaitGroup
	running.Add(2)
	go repeat("transfer", transfer, &running)
	go repeat("pop", pop, &running)
	running.Wait()
}
