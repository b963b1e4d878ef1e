// Is built with the manual's recipe. Arguments: PORT DATABASE KEY REQUESTS.
package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"

	"github.com/gomodule/redigo/redis"
)

var errQuery = errors.New("failed")

func query() ([]byte, error) {
	response, err := http.Get(os.Args[2])
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errQuery
	}
	return io.ReadAll(response.Body)
}

func main() {
	pool := &redis.Pool{Dial: func() (redis.Conn, error) { return redis.Dial("tcp", "127.0.0.1:"+os.Args[1]) }}
	requests, _ := strconv.Atoi(os.Args[4])
	pages := make(chan string)
	for i := 0; i < requests; i++ {
		go func() {
			if value, err := cached(pool, os.Args[3], query); err != nil {
				pages <- err.Error()
			} else {
				pages <- string(value)
			}
		}()
	}
	for i := 0; i < requests; i++ {
		fmt.Println(<-pages)
	}
}
