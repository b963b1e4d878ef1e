// string.find, match, gmatch and gsub, with the patterns, results and errors of Lua 5.1.
//
// A pattern that backtracks can run for years. Lua's own matcher never returns to the interpreter meanwhile; this one counts its
// steps and ticks, so that the node answers BUSY and the script can be killed.
#define _GNU_SOURCE 1

#include <ctype.h>

#include "machine.h"

// The matcher recurses once per operator.
enum { operators_max = 5000 };
// In place of a capture's length.
enum { still_open = -1, position_only = -2 };

// As in Lua 5.1, a pattern ends at its first zero byte. The subject may hold zeros.
typedef struct {
    lua_State *L;
    coronet_lua *lua;
    const char *start, *end;
    int capture_count;
    struct {
        const char *start;
        ptrdiff_t length;
    } captures[LUA_MAXCAPTURES];
} matcher;

// What matches one byte: a literal, `.`, `%x` or `[set]`.
typedef struct {
    const char *start, *end;
} item;

// One byte

static bool is_in_class(unsigned char byte, unsigned char name) {
    bool is_member;
    switch (name | 0x20) {
        case 'a': is_member = isalpha(byte); break;
        case 'c': is_member = iscntrl(byte); break;
        case 'd': is_member = isdigit(byte); break;
        case 'l': is_member = islower(byte); break;
        case 'p': is_member = ispunct(byte); break;
        case 's': is_member = isspace(byte); break;
        case 'u': is_member = isupper(byte); break;
        case 'w': is_member = isalnum(byte); break;
        case 'x': is_member = isxdigit(byte); break;
        case 'z': is_member = byte == 0; break;
        default: return byte == name;
    }
    // A capital letter names the complement.
    return is_member == (name >= 'a');
}

static bool is_in_set(unsigned char byte, item set) {
    bool is_complement = set.start[1] == '^', is_listed = false;
    const unsigned char *next = (const unsigned char *)set.start + 1 + is_complement;
    const unsigned char *bracket = (const unsigned char *)set.end - 1;
    while (!is_listed && next < bracket) {
        int length = next[0] == '%' ? 2 : next[1] == '-' && next + 2 < bracket ? 3 : 1;
        is_listed = length == 2 ? is_in_class(byte, next[1]) : next[0] <= byte && byte <= next[length - 1];
        next += length;
    }
    return is_listed != is_complement;
}

static item read_item(matcher *m, const char *pattern) {
    const char *next = pattern + 1;
    if (*pattern == '%') {
        if (!*next) luaL_error(m->L, "malformed pattern (ends with '%%')");
        return (item){pattern, next + 1};
    }
    if (*pattern != '[') return (item){pattern, next};
    const char *first = next + (*next == '^');
    // A bracket that comes first is a member.
    for (next = first; *next && (*next != ']' || next == first);) next += next[0] == '%' && next[1] ? 2 : 1;
    if (!*next) luaL_error(m->L, "malformed pattern (missing ']')");
    return (item){pattern, next + 1};
}

static inline bool accepts(matcher *m, item wanted, const char *at) {
    machine_steps(m->lua, (size_t)(wanted.end - wanted.start));
    if (at == m->end) return false;
    switch (*wanted.start) {
        case '.': return true;
        case '%': return is_in_class((unsigned char)*at, (unsigned char)wanted.start[1]);
        case '[': return is_in_set((unsigned char)*at, wanted);
        default: return *at == *wanted.start;
    }
}

// Each function of this section returns where its match ends, or NULL.

static const char *match_from(matcher *m, const char *at, const char *pattern);

// %bxy
static const char *match_balanced(matcher *m, const char *at, const char *pair) {
    if (!pair[0] || !pair[1]) luaL_error(m->L, "unbalanced pattern");
    if (at == m->end || *at != pair[0]) return NULL;
    for (size_t depth = 1; ++at < m->end;) {
        machine_steps(m->lua, 1);
        if (*at == pair[1] && --depth == 0) return at + 1;
        if (*at != pair[1] && *at == pair[0]) depth++;
    }
    return NULL;
}

// %f[set]. Zeros stand before and behind the subject.
static const char *match_frontier(matcher *m, const char *at, item set) {
    machine_steps(m->lua, (size_t)(set.end - set.start));
    unsigned char before = at == m->start ? 0 : (unsigned char)at[-1];
    return !is_in_set(before, set) && is_in_set((unsigned char)*at, set) ? at : NULL;
}

// %1 to %9
static const char *match_earlier_capture(matcher *m, const char *at, int index) {
    if (index < 0 || index >= m->capture_count || m->captures[index].length == still_open) {
        luaL_error(m->L, "invalid capture index");
        return NULL;
    }
    ptrdiff_t length = m->captures[index].length;
    if (length == position_only || length > m->end - at) return NULL;
    machine_steps(m->lua, 1 + (size_t)length / 16);
    return memcmp(at, m->captures[index].start, (size_t)length) == 0 ? at + length : NULL;
}

static const char *match_after_opening(matcher *m, const char *at, const char *rest) {
    if (m->capture_count == LUA_MAXCAPTURES) {
        luaL_error(m->L, "too many captures");
        return NULL;
    }
    bool is_position = *rest == ')';
    m->captures[m->capture_count].start = at;
    m->captures[m->capture_count++].length = is_position ? position_only : still_open;
    const char *end = match_from(m, at, rest + is_position);
    if (!end) m->capture_count--;
    return end;
}

static const char *match_after_closing(matcher *m, const char *at, const char *rest) {
    for (int index = m->capture_count; index-- > 0;) {
        if (m->captures[index].length != still_open) continue;
        m->captures[index].length = at - m->captures[index].start;
        const char *end = match_from(m, at, rest);
        if (!end) m->captures[index].length = still_open;
        return end;
    }
    luaL_error(m->L, "invalid pattern capture");
    return NULL;
}

// An item with its operator, and the rest of the pattern. `-` tries the fewest repetitions first, and `*`, `+` and `?` the most.
static const char *match_repeated(matcher *m, const char *at, item repeated) {
    const char operator = *repeated.end, *rest = repeated.end + 1, *end = NULL;
    if (operator == '-') {
        while (!(end = match_from(m, at, rest)) && accepts(m, repeated, at)) at++;
        return end;
    }
    ptrdiff_t count = 0, most = operator == '?' ? 1 : PTRDIFF_MAX;
    if (*repeated.start == '.' && operator != '?') count = m->end - at;
    while (count < most && accepts(m, repeated, at + count)) count++;
    for (; !end && count >= (operator == '+'); count--) end = match_from(m, at + count, rest);
    return end;
}

static const char *match_from(matcher *m, const char *at, const char *pattern) {
    machine_steps(m->lua, 1);
    while (at && *pattern) {
        char escaped = *pattern == '%' ? pattern[1] : 0;
        if (*pattern == '(') return match_after_opening(m, at, pattern + 1);
        if (*pattern == ')') return match_after_closing(m, at, pattern + 1);
        if (*pattern == '$' && !pattern[1]) return at == m->end ? at : NULL;
        if (escaped == 'b') {
            at = match_balanced(m, at, pattern + 2);
            pattern += 4;
        } else if (escaped == 'f') {
            if (pattern[2] != '[') luaL_error(m->L, "missing '[' after '%%f' in pattern");
            item set = read_item(m, pattern + 2);
            at = match_frontier(m, at, set);
            pattern = set.end;
        } else if (escaped >= '0' && escaped <= '9') {
            at = match_earlier_capture(m, at, escaped - '1');
            pattern += 2;
        } else {
            item next = read_item(m, pattern);
            pattern = next.end;
            if (*pattern == '*' || *pattern == '+' || *pattern == '?' || *pattern == '-') return match_repeated(m, at, next);
            at = accepts(m, next, at) ? at + 1 : NULL;
        }
    }
    return at;
}

// Searching

// Not by an initialiser, which would clear the captures.
static void take_subject(matcher *m, lua_State *L, int index) {
    size_t length;
    m->L = L;
    m->lua = machine_of(L);
    m->start = luaL_checklstring(L, index, &length);
    m->end = m->start + length;
    m->capture_count = 0;
}

static const char *take_pattern(lua_State *L) {
    size_t length, operators = 0;
    const char *pattern = luaL_checklstring(L, 2, &length);
    for (size_t index = 0; length > operators_max && index < length; index++) {
        if (pattern[index] && strchr("?*+-()", pattern[index])) operators++;
    }
    if (operators > operators_max) luaL_error(L, "pattern too complex");
    return pattern;
}

// Finds the first match that begins at `*start` or, unless it is anchored, later. Moves `*start` to it and returns its end.
static const char *search(matcher *m, const char **start, const char *pattern, bool is_anchored) {
    for (const char *at = *start; at <= m->end; at++) {
        m->capture_count = 0;
        const char *end = match_from(m, at, pattern);
        if (end) *start = at;
        if (end || is_anchored) return end;
    }
    return NULL;
}

// A pattern without captures has the whole match as its first.
static void push_capture(matcher *m, int index, const char *start, const char *end) {
    if (index >= m->capture_count) {
        if (index > 0) luaL_error(m->L, "invalid capture index");
        lua_pushlstring(m->L, start, (size_t)(end - start));
    } else if (m->captures[index].length == still_open) {
        luaL_error(m->L, "unfinished capture");
    } else if (m->captures[index].length == position_only) {
        lua_pushinteger(m->L, m->captures[index].start - m->start + 1);
    } else {
        lua_pushlstring(m->L, m->captures[index].start, (size_t)m->captures[index].length);
    }
}

static int push_captures(matcher *m, const char *start, const char *end) {
    int count = m->capture_count > 0 ? m->capture_count : 1;
    luaL_checkstack(m->L, count, "too many captures");
    for (int index = 0; index < count; index++) push_capture(m, index, start, end);
    return count;
}

// The third argument of find and match, which counts from 1 or from the end.
static const char *take_start(matcher *m) {
    lua_Integer length = m->end - m->start, given = luaL_optinteger(m->L, 3, 1);
    lua_Integer offset = given < 0 ? length + given : given - 1;
    return m->start + (offset < 0 ? 0 : offset > length ? length : offset);
}

static int push_nil(lua_State *L) {
    lua_pushnil(L);
    return 1;
}

int string_find(lua_State *L) {
    matcher m;
    take_subject(&m, L, 1);
    size_t length;
    const char *pattern = luaL_checklstring(L, 2, &length), *start = take_start(&m), *end;
    if (lua_toboolean(L, 4) || !strpbrk(pattern, "^$*+?.([%-")) {
        machine_steps(m.lua, (size_t)(m.end - start) / 1024);
        start = memmem(start, (size_t)(m.end - start), pattern, length);
        end = start ? start + length : NULL;
    } else {
        end = search(&m, &start, take_pattern(L) + (*pattern == '^'), *pattern == '^');
    }
    if (!end) return push_nil(L);
    lua_pushinteger(L, start - m.start + 1);
    lua_pushinteger(L, end - m.start);
    return 2 + (m.capture_count > 0 ? push_captures(&m, start, end) : 0);
}

int string_match(lua_State *L) {
    matcher m;
    take_subject(&m, L, 1);
    const char *pattern = take_pattern(L), *start = take_start(&m);
    const char *end = search(&m, &start, pattern + (*pattern == '^'), *pattern == '^');
    return end ? push_captures(&m, start, end) : push_nil(L);
}

// Its upvalues are the subject, the pattern, and the offset at which the next search begins.
static int next_match(lua_State *L) {
    matcher m;
    take_subject(&m, L, lua_upvalueindex(1));
    const char *start = m.start + lua_tointeger(L, lua_upvalueindex(3));
    const char *end = search(&m, &start, lua_tostring(L, lua_upvalueindex(2)), false);
    if (!end) return 0;
    lua_pushinteger(L, end - m.start + (end == start));
    lua_replace(L, lua_upvalueindex(3));
    return push_captures(&m, start, end);
}

int string_gmatch(lua_State *L) {
    luaL_checkstring(L, 1);
    take_pattern(L);
    lua_settop(L, 2);
    lua_pushinteger(L, 0);
    lua_pushcclosure(L, next_match, 3);
    return 1;
}

// Replacing

static void append_template(matcher *m, luaL_Buffer *result, const char *start, const char *end) {
    size_t length;
    const char *text = lua_tolstring(m->L, 3, &length);
    machine_steps(m->lua, length);
    for (size_t index = 0; index < length; index++) {
        bool is_escaped = text[index] == '%';
        // A `%` at the end escapes the zero behind the string.
        char byte = text[index += is_escaped];
        if (!is_escaped || byte < '0' || byte > '9') {
            luaL_addchar(result, byte);
        } else if (byte == '0') {
            luaL_addlstring(result, start, (size_t)(end - start));
        } else {
            push_capture(m, byte - '1', start, end);
            luaL_addvalue(result);
        }
    }
}

// What the function or table gives for a match. For nil or false the match stays.
static void append_looked_up(matcher *m, luaL_Buffer *result, const char *start, const char *end) {
    lua_State *L = m->L;
    if (lua_isfunction(L, 3)) {
        lua_pushvalue(L, 3);
        lua_call(L, push_captures(m, start, end), 1);
    } else {
        push_capture(m, 0, start, end);
        lua_gettable(L, 3);
    }
    if (!lua_toboolean(L, -1)) {
        lua_pop(L, 1);
        lua_pushlstring(L, start, (size_t)(end - start));
    }
    if (!lua_isstring(L, -1)) luaL_error(L, "invalid replacement value (a %s)", luaL_typename(L, -1));
    luaL_addvalue(result);
}

int string_gsub(lua_State *L) {
    matcher m;
    take_subject(&m, L, 1);
    const char *pattern = take_pattern(L), *copied = m.start, *start = m.start;
    bool is_anchored = *pattern == '^', is_template = lua_isstring(L, 3);
    lua_Integer count = 0, most = lua_isnoneornil(L, 4) ? PTRDIFF_MAX : luaL_checkint(L, 4);
    luaL_argcheck(L, is_template || lua_isfunction(L, 3) || lua_istable(L, 3), 3, "string/function/table expected");
    luaL_Buffer result;
    luaL_buffinit(L, &result);
    while (count < most && !(is_anchored && count > 0)) {
        const char *end = search(&m, &start, pattern + is_anchored, is_anchored);
        if (!end) break;
        luaL_addlstring(&result, copied, (size_t)(start - copied));
        (is_template ? append_template : append_looked_up)(&m, &result, start, end);
        count++;
        copied = end;
        start = end + (end == start);
    }
    luaL_addlstring(&result, copied, (size_t)(m.end - copied));
    luaL_pushresult(&result);
    lua_pushinteger(L, count);
    return 2;
}
