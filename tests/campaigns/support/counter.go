// The go-redis client of exactly_once.py; counting.py describes its interface.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	options := &redis.Options{
		Addr:     "localhost:" + os.Getenv("PORT"),
		Username: os.Getenv("USERNAME"),
		Password: os.Getenv("PASSWORD"),
	}
	if authority, err := os.ReadFile(os.Getenv("AUTHORITY")); err == nil {
		options.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		options.TLSConfig.RootCAs.AppendCertsFromPEM(authority)
	}
	if timeout, err := time.ParseDuration(os.Getenv("TIMEOUT") + "s"); err == nil {
		options.ReadTimeout = timeout
	}
	store := redis.NewClient(options)
	for {
		if _, err := os.Stat("stop"); err == nil {
			return
		}
		if count, err := store.Incr(context.Background(), os.Args[1]).Result(); err == nil {
			fmt.Println(count)
		} else {
			fmt.Println(err)
		}
		time.Sleep(5 * time.Millisecond)
	}
}
