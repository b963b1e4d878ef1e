// Usage: hiredis PORT. Uses the library's defaults, follows MOVED as its cluster wrappers do, and prints "ok".
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static redisContext *connection;

static void require(int holds, const char *what) {
    if (holds) return;
    fprintf(stderr, "failed: %s\n", what);
    exit(1);
}

static void connect_to(long port) {
    redisFree(connection);
    connection = redisConnect("127.0.0.1", (int)port);
    require(connection && !connection->err, "connect");
}

// Sends a command with one key and one binary value.
static redisReply *ask(const char *format, const char *key, const char *value, size_t length) {
    for (int attempt = 0; attempt < 2; attempt++) {
        redisReply *reply = redisCommand(connection, format, key, value, length);
        require(reply != NULL, format);
        if (reply->type != REDIS_REPLY_ERROR || strncmp(reply->str, "MOVED ", 6) != 0) return reply;
        connect_to(strtol(strrchr(reply->str, ':') + 1, NULL, 10));
        freeReplyObject(reply);
    }
    require(0, "a second MOVED");
    return NULL;
}

static void expect(redisReply *reply, int type, const char *what) {
    require(reply->type == type, what);
    freeReplyObject(reply);
}

int main(int count, char **arguments) {
    require(count == 2, "usage: hiredis PORT");
    connect_to(strtol(arguments[1], NULL, 10));
    const char value[] = "a\0\r\nb";
    char key[] = "hiredis:00";
    for (int number = 0; number < 100; number++) {
        key[8] = (char)('0' + number / 10);
        key[9] = (char)('0' + number % 10);
        expect(ask("SET %s %b EX 600", key, value, sizeof value), REDIS_REPLY_STATUS, "SET");
        redisReply *reply = ask("GET %s", key, NULL, 0);
        require(reply->type == REDIS_REPLY_STRING && reply->len == sizeof value && !memcmp(reply->str, value, sizeof value), "GET");
        freeReplyObject(reply);
    }
    expect(ask("INCR %s", key, NULL, 0), REDIS_REPLY_ERROR, "INCR of a word");
    expect(ask("GET %s", "{t}none", NULL, 0), REDIS_REPLY_NIL, "GET of no key");

    const char *pipeline[] = {"MULTI", "ZADD {t}z 0.1 a", "ZSCORE {t}z a", "DEL {t}z", "EXEC"};
    for (int index = 0; index < 5; index++) require(redisAppendCommand(connection, pipeline[index]) == REDIS_OK, "append");
    for (int index = 0; index < 5; index++) {
        redisReply *reply = NULL;
        require(redisGetReply(connection, (void **)&reply) == REDIS_OK && reply, pipeline[index]);
        if (index == 4) require(reply->elements == 3 && strtod(reply->element[1]->str, NULL) == 0.1, "EXEC");
        expect(reply, index == 4 ? REDIS_REPLY_ARRAY : REDIS_REPLY_STATUS, pipeline[index]);
    }
    redisFree(connection);
    puts("ok");
    return 0;
}
