// The `struct` table: binary records described by a format string.
#include <math.h>

#include "machine.h"

enum { integer_bytes_max = 32 };

typedef struct {
    const char *rest;
    bool is_big_endian;
    size_t alignment;
} format;

typedef struct {
    enum { integer, real, padding, characters, terminated } kind;
    bool is_signed;
    size_t size;
    // Bytes of alignment before it.
    size_t gap;
} field;

static format format_of(lua_State *L) {
    return (format){luaL_checkstring(L, 1), __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__, 1};
}

static size_t take_count(lua_State *L, format *in, size_t otherwise) {
    if (*in->rest < '0' || *in->rest > '9') return otherwise;
    size_t count = 0;
    for (; *in->rest >= '0' && *in->rest <= '9'; in->rest++) {
        count = count * 10 + (size_t)(*in->rest - '0');
        if (count > INT32_MAX) luaL_error(L, "integral size overflow");
    }
    return count;
}

// Reads the field that follows `offset` bytes of the record. False at the end of the format.
static bool next_field(lua_State *L, format *in, size_t offset, field *next) {
    for (;;) {
        char letter = *in->rest++;
        *next = (field){integer, letter >= 'a', 0, 0};
        switch (letter) {
        case 0: return false;
        case ' ': continue;
        case '<':
        case '>': in->is_big_endian = letter == '>'; continue;
        case '!':
            in->alignment = take_count(L, in, 8);
            if (__builtin_popcountl(in->alignment) != 1) luaL_error(L, "alignment %d is not a power of 2", (int)in->alignment);
            continue;
        case 'x': *next = (field){padding, false, 1, 0}; return true;
        case 'c': *next = (field){characters, false, take_count(L, in, 1), 0}; return true;
        case 's': *next = (field){terminated, false, 0, 0}; return true;
        case 'f':
        case 'd': *next = (field){real, true, letter == 'f' ? 4 : 8, 0}; break;
        case 'b':
        case 'B': next->size = 1; break;
        case 'h':
        case 'H': next->size = 2; break;
        case 'l':
        case 'L':
        case 'T': next->size = 8; break;
        case 'i':
        case 'I':
            next->size = take_count(L, in, 4);
            if (next->size < 1 || next->size > integer_bytes_max) luaL_error(L, "integral size must be 1 to 32");
            break;
        default: luaL_argerror(L, 1, lua_pushfstring(L, "invalid format option '%c'", letter));
        }
        size_t mask = (next->size < in->alignment ? next->size : in->alignment) - 1;
        next->gap = (mask + 1 - (offset & mask)) & mask;
        return true;
    }
}

typedef union {
    float single;
    double twice;
    uint32_t single_bits;
    uint64_t bits;
} number_bits;

static uint64_t bits_of(double number, field next) {
    if (next.kind == real) {
        return next.size == 4 ? (number_bits){.single = (float)number}.single_bits : (number_bits){.twice = number}.bits;
    }
    if (!(number >= -0x1p63 && number < 0x1p64)) return 0;
    return number < 0 ? (uint64_t)(int64_t)number : (uint64_t)number;
}

static int pack(lua_State *L) {
    coronet_lua *lua = machine_of(L);
    format in = format_of(L);
    int argument = 2;
    lua->byte_count = 0;
    for (field next; next_field(L, &in, lua->byte_count, &next);) {
        unsigned char bytes[integer_bytes_max] = {0};
        output_append(L, lua, bytes, next.gap);
        if (next.kind == characters || next.kind == terminated) {
            size_t length;
            const char *text = luaL_checklstring(L, argument, &length);
            luaL_argcheck(L, length >= next.size, argument, "string too short");
            argument++;
            output_append(L, lua, text, next.size ? next.size : length + (next.kind == terminated));
            continue;
        }
        uint64_t bits = next.kind == padding ? 0 : bits_of(luaL_checknumber(L, argument++), next);
        for (size_t index = 0; index < next.size; index++, bits >>= 8) {
            bytes[in.is_big_endian ? next.size - 1 - index : index] = (unsigned char)bits;
        }
        output_append(L, lua, bytes, next.size);
    }
    lua_pushlstring(L, lua->bytes, lua->byte_count);
    return 1;
}

static double number_at(const char *bytes, field next, bool is_big_endian) {
    uint64_t bits = 0;
    for (size_t index = 0; index < next.size; index++) {
        bits = bits << 8 | (unsigned char)bytes[is_big_endian ? index : next.size - 1 - index];
    }
    if (next.kind == real) {
        return next.size == 4 ? (number_bits){.single_bits = (uint32_t)bits}.single : (number_bits){.bits = bits}.twice;
    }
    size_t unused = next.size < 8 ? 64 - 8 * next.size : 0;
    return next.is_signed ? (double)((int64_t)(bits << unused) >> unused) : (double)bits;
}

static int unpack(lua_State *L) {
    format in = format_of(L);
    size_t length;
    const char *bytes = luaL_checklstring(L, 2, &length);
    lua_Integer start = luaL_optinteger(L, 3, 1);
    luaL_argcheck(L, start >= 1, 3, "offset must be 1 or greater");
    size_t offset = (size_t)start - 1;
    lua_settop(L, 2);
    for (field next; next_field(L, &in, offset, &next); offset += next.size) {
        offset += next.gap;
        if (next.kind == characters && next.size == 0) {
            // The length is the value before, which is not returned.
            if (lua_gettop(L) == 2 || !lua_isnumber(L, -1)) return luaL_error(L, "format 'c0' needs a previous size");
            double size = lua_tonumber(L, -1);
            next.size = size >= 0 && size <= (double)length ? (size_t)size : SIZE_MAX;
            lua_pop(L, 1);
        }
        luaL_argcheck(L, offset <= length && next.size <= length - offset, 2, "data string too short");
        luaL_checkstack(L, 2, "too many results");
        if (next.kind == terminated) {
            next.size = strlen(bytes + offset) + 1;
            if (next.size > length - offset) return luaL_error(L, "unfinished string in data");
            lua_pushstring(L, bytes + offset);
        } else if (next.kind == characters) {
            lua_pushlstring(L, bytes + offset, next.size);
        } else if (next.kind != padding) {
            lua_pushnumber(L, number_at(bytes + offset, next, in.is_big_endian));
        }
    }
    lua_pushnumber(L, (double)offset + 1);
    return lua_gettop(L) - 2;
}

static int size(lua_State *L) {
    format in = format_of(L);
    size_t offset = 0;
    for (field next; next_field(L, &in, offset, &next); offset += next.gap + next.size) {
        luaL_argcheck(L, next.size > 0, 1, "options 's' and 'c0' have no fixed size");
    }
    lua_pushnumber(L, (double)offset);
    return 1;
}

void open_struct(lua_State *L) {
    static const luaL_Reg functions[] = {{"pack", pack}, {"unpack", unpack}, {"size", size}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
}
