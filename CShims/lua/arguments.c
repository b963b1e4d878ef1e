// KEYS and ARGV.
//
// Making and collecting the two tables takes an eighth of a short script, so a script gets those of the previous one if they are as
// good as new. No script can tell: nothing that it can write to outlives it. A function can keep its tables, and always gets new ones.
#include "machine.h"

_Static_assert(LUA_VERSION_NUM == 501 && sizeof(void *) == 8, "the layout below is that of Lua 5.1 with 64-bit pointers");

// Table.
typedef struct {
    void *next;
    unsigned char type, colour, absent_methods, field_bits;
    const void *metatable, *array, *fields, *last_free, *gray_list;
    int array_size;
} table;

_Static_assert(offsetof(table, fields) == 32 && offsetof(table, array_size) == 56, "as in lobject.h");

// Overwrites the first elements of the table on top of the stack.
static void fill(lua_State *L, const coronet_lua_job *job, size_t first, size_t count) {
    for (size_t index = 0; index < count; index++) {
        coronet_lua_range range = job->arguments[first + index];
        lua_pushlstring(L, (const char *)job->bytes + range.offset, range.length);
        lua_rawseti(L, -2, (int)index + 1);
    }
}

void push_arguments(lua_State *L, size_t first, size_t count) {
    coronet_lua *lua = machine_of(L);
    lua_createtable(L, (int)count, 0);
    lua->no_fields = ((const table *)lua_topointer(L, -1))->fields;
    fill(L, &lua->job, first, count);
}

void set_arguments(lua_State *L, int globals, int name, size_t first, size_t count) {
    coronet_lua *lua = machine_of(L);
    lua_pushvalue(L, name);
    lua_rawget(L, globals);
    const table *old = lua_istable(L, -1) ? lua_topointer(L, -1) : NULL;
    if (old && !old->metatable && old->fields == lua->no_fields && (size_t)old->array_size == count) {
        fill(L, &lua->job, first, count);
    } else {
        lua_pushvalue(L, name);
        push_arguments(L, first, count);
        lua_rawset(L, globals);
    }
    lua_pop(L, 1);
}
