// The `cmsgpack` table: MessagePack without extension types.
#include <float.h>
#include <math.h>

#include "machine.h"

// Deeper tables are packed as nil, which also ends cycles.
enum { pack_depth_max = 16, unpack_depth_max = 1000 };
// A table that holds itself n times is packed n^16 times. Such repetitions may add this many bytes.
enum { repeated_bytes_max = 1 << 20 };

typedef struct {
    // The tables that are being packed, outermost first.
    const void *path[pack_depth_max];
    // Whether one of them is there twice, and where the output ended when that began.
    bool is_repeating;
    size_t repetition_start;
    // What earlier repetitions have added.
    size_t repeated_bytes;
} packing;

// A type byte, then `width` bytes of `value`, most significant first.
static void put(lua_State *L, coronet_lua *lua, uint64_t type, uint64_t value, int width) {
    unsigned char bytes[9] = {(unsigned char)type};
    for (int index = width; index > 0; index--, value >>= 8) bytes[index] = (unsigned char)value;
    output_append(L, lua, bytes, 1 + (size_t)width);
}

static void pack_number(lua_State *L, coronet_lua *lua, double number) {
    if (number >= -0x1p63 && number < 0x1p63 && number == (double)(int64_t)number) {
        int64_t value = (int64_t)number;
        if (value >= -32 && value < 128) return put(L, lua, (uint64_t)value, 0, 0);
        int size = 0;
        while (size < 3 && (value < 0 ? ~value >> ((8 << size) - 1) : value >> (8 << size)) != 0) size++;
        return put(L, lua, (value < 0 ? 0xd0u : 0xccu) + (unsigned)size, (uint64_t)value, 1 << size);
    }
    union {
        float single;
        double twice;
        uint32_t single_bits;
        uint64_t bits;
    } value = {.twice = number};
    if (!isinf(number) && !(fabs(number) <= FLT_MAX && (float)number == number)) return put(L, lua, 0xcb, value.bits, 8);
    value.single = (float)number;
    put(L, lua, 0xca, value.single_bits, 4);
}

// `wide` is the type byte with a length of two bytes; the next has four.
static void put_length(lua_State *L, coronet_lua *lua, size_t length, unsigned wide) {
    bool is_long = length > 0xffff;
    put(L, lua, wide + is_long, length, is_long ? 4 : 2);
}

static void pack_value(lua_State *L, coronet_lua *lua, packing *work, int depth);

// An array if its keys are 1 to n, otherwise a map.
static void pack_table(lua_State *L, coronet_lua *lua, packing *work, int depth) {
    luaL_checkstack(L, 4, "MessagePack pack");
    size_t count = 0;
    double highest = 0;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), count++) {
        double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        highest = key >= 1 && key == floor(key) ? fmax(highest, key) : INFINITY;
    }
    bool is_array = highest == (double)count;
    if (count < 16) {
        put(L, lua, (is_array ? 0x90 : 0x80) + count, 0, 0);
    } else {
        put_length(L, lua, count, is_array ? 0xdc : 0xde);
    }
    if (is_array) {
        for (size_t index = 1; index <= count; index++) {
            lua_rawgeti(L, -1, (int)index);
            pack_value(L, lua, work, depth + 1);
        }
        return;
    }
    for (lua_pushnil(L); lua_next(L, -2);) {
        lua_pushvalue(L, -2);
        pack_value(L, lua, work, depth + 1);
        pack_value(L, lua, work, depth + 1);
    }
}

// Packs a table that may be inside itself.
static void pack_nested(lua_State *L, coronet_lua *lua, packing *work, int depth) {
    work->path[depth] = lua_topointer(L, -1);
    int outer = 0;
    while (work->path[outer] != work->path[depth]) outer++;
    if (work->is_repeating || outer == depth) return pack_table(L, lua, work, depth);
    work->is_repeating = true;
    work->repetition_start = lua->byte_count;
    pack_table(L, lua, work, depth);
    work->is_repeating = false;
    work->repeated_bytes += lua->byte_count - work->repetition_start;
}

// Pops the value.
static void pack_value(lua_State *L, coronet_lua *lua, packing *work, int depth) {
    machine_step(lua);
    if (work->is_repeating && work->repeated_bytes + lua->byte_count - work->repetition_start > repeated_bytes_max) {
        luaL_error(L, "not enough memory to pack a table that contains itself");
    }
    int type = lua_type(L, -1);
    if (type == LUA_TSTRING) {
        size_t length;
        const char *bytes = lua_tolstring(L, -1, &length);
        if (length < 256) {
            put(L, lua, length < 32 ? 0xa0 + length : 0xd9, length, length >= 32);
        } else {
            put_length(L, lua, length, 0xda);
        }
        output_append(L, lua, bytes, length);
    } else if (type == LUA_TNUMBER) {
        pack_number(L, lua, lua_tonumber(L, -1));
    } else if (type == LUA_TTABLE && depth < pack_depth_max) {
        pack_nested(L, lua, work, depth);
    } else {
        put(L, lua, type != LUA_TBOOLEAN ? 0xc0 : lua_toboolean(L, -1) ? 0xc3 : 0xc2, 0, 0);
    }
    lua_pop(L, 1);
}

static int pack(lua_State *L) {
    coronet_lua *lua = machine_of(L);
    int count = lua_gettop(L);
    luaL_argcheck(L, count > 0, 0, "MessagePack pack needs input.");
    packing work = {0};
    lua->byte_count = 0;
    for (int index = 1; index <= count; index++) {
        lua_pushvalue(L, index);
        pack_value(L, lua, &work, 0);
    }
    lua_pushlstring(L, lua->bytes, lua->byte_count);
    return 1;
}

typedef struct {
    const char *next, *end;
} input;

static const char *take(lua_State *L, input *in, uint64_t length) {
    if (length > (uint64_t)(in->end - in->next)) luaL_error(L, "Missing bytes in input.");
    in->next += length;
    return in->next - length;
}

static uint64_t take_number(lua_State *L, input *in, int width) {
    const char *bytes = take(L, in, (uint64_t)width);
    uint64_t value = 0;
    for (int index = 0; index < width; index++) value = value << 8 | (unsigned char)bytes[index];
    return value;
}

static void unpack_value(lua_State *L, input *in, int depth);

static void unpack_string(lua_State *L, input *in, uint64_t length) { lua_pushlstring(L, take(L, in, length), length); }

static void unpack_table(lua_State *L, input *in, uint64_t count, bool is_array, int depth) {
    if (depth >= unpack_depth_max) luaL_error(L, "Input is nested too deeply.");
    lua_newtable(L);
    for (uint64_t index = 1; index <= count; index++) {
        if (is_array) {
            lua_pushnumber(L, (double)index);
        } else {
            unpack_value(L, in, depth + 1);
        }
        unpack_value(L, in, depth + 1);
        lua_rawset(L, -3);
    }
}

static void unpack_value(lua_State *L, input *in, int depth) {
    machine_step(machine_of(L));
    luaL_checkstack(L, 3, "too many values at once; use unpack_one or unpack_limit");
    int type = (int)take_number(L, in, 1), width = 1 << (type & 3);
    union {
        float single;
        double twice;
        uint32_t single_bits;
        uint64_t bits;
    } value;
    switch (type) {
    case 0x00 ... 0x7f:
    case 0xe0 ... 0xff: return lua_pushinteger(L, (int8_t)type);
    case 0x80 ... 0x9f: return unpack_table(L, in, type & 15, type >= 0x90, depth);
    case 0xa0 ... 0xbf: return unpack_string(L, in, type & 31);
    case 0xc0: return lua_pushnil(L);
    case 0xc2 ... 0xc3: return lua_pushboolean(L, type & 1);
    case 0xc4 ... 0xc6: return unpack_string(L, in, take_number(L, in, width));
    case 0xca: value.single_bits = (uint32_t)take_number(L, in, 4); return lua_pushnumber(L, value.single);
    case 0xcb: value.bits = take_number(L, in, 8); return lua_pushnumber(L, value.twice);
    case 0xcc ... 0xcf: return lua_pushnumber(L, (double)take_number(L, in, width));
    case 0xd0 ... 0xd3:
        value.bits = take_number(L, in, width) << (64 - 8 * width);
        return lua_pushnumber(L, (double)((int64_t)value.bits >> (64 - 8 * width)));
    case 0xd9 ... 0xdb: return unpack_string(L, in, take_number(L, in, width / 2));
    case 0xdc ... 0xdf: return unpack_table(L, in, take_number(L, in, type & 1 ? 4 : 2), type < 0xde, depth);
    default: luaL_error(L, "Bad data format in input.");
    }
}

// Pushes up to `limit` values; with `tells_offset`, first the offset of the next one, or -1 at the end.
static int unpack_from(lua_State *L, lua_Integer offset, lua_Integer limit, bool tells_offset) {
    size_t length;
    const char *bytes = luaL_checklstring(L, 1, &length);
    if (offset < 0 || limit < 0) return luaL_error(L, "Invalid request to unpack with a negative offset or limit.");
    if ((size_t)offset > length) return luaL_error(L, "Start offset is greater than the input length.");
    input in = {bytes + offset, bytes + length};
    lua_settop(L, 1);
    for (; limit > 0 && in.next < in.end; limit--) unpack_value(L, &in, 0);
    if (tells_offset) {
        lua_pushinteger(L, in.next < in.end ? in.next - bytes : -1);
        lua_insert(L, 2);
    }
    return lua_gettop(L) - 1;
}

static int unpack(lua_State *L) { return unpack_from(L, 0, INT32_MAX, false); }

static int unpack_one(lua_State *L) { return unpack_from(L, luaL_optinteger(L, 2, 0), 1, true); }

static int unpack_limit(lua_State *L) { return unpack_from(L, luaL_optinteger(L, 3, 0), luaL_checkinteger(L, 2), true); }

void open_cmsgpack(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"unpack", unpack}, {"unpack_one", unpack_one}, {"unpack_limit", unpack_limit}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
}
