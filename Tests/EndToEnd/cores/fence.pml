/* The protocol of PostOffice.swift and Fence.swift, for spin. Each statement outside `d_step` and `atomic` is one access to shared memory.
 *
 * There are as many fences as CORES, 2 or 3, and each goes to two cores. A client's request goes to one. All cores must run them in one
 * order, in which whatever has run anywhere precedes whatever begins afterwards. Senders are processes of their own, so they can stall at
 * any point. STALLING is the set of the cores that can also stall within a turn.
 *
 * Each of these macros leaves out one part of the protocol: PASS_OVER_SEALED, LOOK_ONCE, DRAW_BEFORE_SEAL, CLOCK_PER_CORE.
 */
#define FENCES CORES
#define REQUEST FENCES
#define POSTING 0
#define SEALED 1
#define BIT(n) (1 << (n))
/* The cores of a fence, and also the fences of a core. */
#define FIRST(n) ((n + CORES - 2) % CORES)
#define SECOND(n) ((n + CORES - 1) % CORES)

byte clock[CORES] = SEALED;
byte state[FENCES];
byte inbox[CORES];
/* Private to each process. They stand here for `closeGap`. */
byte drawns[7], limits[7];
#define drawn drawns[_pid]
#define limit limits[_pid]

/* For the judge, as sets: what has run anywhere, what has run on each core, and what must precede each fence and the request. */
byte seen, ran[CORES], earlier[FENCES + 1];
hidden byte each, past;

inline precede(set, later) {
    past = set;
    for (each : 0 .. REQUEST) { past = past | (set & BIT(each) -> earlier[each] : 0) };
    assert(!(past & BIT(later)));
    for (each : 0 .. REQUEST) {
        earlier[each] = earlier[each] | (each == later || earlier[each] & BIT(later) -> past : 0)
    };
    skip
}

inline perform(what) {
    precede(ran[core], what);
    ran[core] = ran[core] | BIT(what);
    seen = seen | BIT(what)
}

#ifdef CLOCK_PER_CORE
#define LATER(core) (clock[core] < drawn -> drawn : clock[core] + 1)
#define closeGap() skip
#define RAISE(core) clock[core] = (clock[core] < drawn -> drawn : clock[core])
inline draw(f) { drawn = LATER(FIRST(f)); drawn = LATER(SECOND(f)); RAISE(FIRST(f)); RAISE(SECOND(f)) }
#else
inline draw(f) { d_step { clock[0]++; drawn = clock[0] } }
/* Only the order of times matters. Without the gap of one that was drawn in vain, there are far fewer states. */
#define LOWER(time) time = (time > drawn -> time - 1 : time)
inline closeGap() {
    for (each : 0 .. FENCES - 1) { LOWER(state[each]) };
    for (each : 0 .. 6) { LOWER(drawns[each]); LOWER(limits[each]) };
    clock[0]--
}
#endif

inline complete(f) {
    if
    :: state[f] == SEALED -> state[f] = drawn
    :: else -> closeGap()
    fi;
    drawn = 0
}

/* Fence.time(from:) on a recipient, and then what that does with the time. */
#ifdef PASS_OVER_SEALED
#define LOOK(f, use) d_step { use(f) }
#else
#define LOOK(f, use) if :: d_step { !(fenced & BIT(f)) || state[f] != SEALED -> use(f) } \
    :: fenced & BIT(f) && state[f] == SEALED -> draw(f); d_step { complete(f); use(f) } fi
#endif
#define HAS_TIME(f) (fenced & BIT(f) && state[f] > SEALED)
#define RAISE_LIMIT(f) limit = (HAS_TIME(f) && state[f] > limit -> state[f] : limit)
#define MAKE_DUE(f) due = due | (HAS_TIME(f) && state[f] <= limit -> BIT(f) : 0)

inline fetch() { fenced = fenced | inbox[core]; inbox[core] = 0 }

proctype Sender(byte f) {
    d_step { precede(seen, f); inbox[FIRST(f)] = inbox[FIRST(f)] | BIT(f) };
    inbox[SECOND(f)] = inbox[SECOND(f)] | BIT(f);
#ifdef DRAW_BEFORE_SEAL
    draw(f);
    state[f] = SEALED;
#else
    state[f] = SEALED;
    draw(f);
#endif
    d_step { complete(f) }
}

/* `takeInMail`, `orderFenced`, the envelopes that are due, and then the request that had arrived before. */
inline turn() {
    d_step { fetch() };
    LOOK(FIRST(core), RAISE_LIMIT);
    LOOK(SECOND(core), RAISE_LIMIT);
    if
    :: limit > 0 ->
#ifndef LOOK_ONCE
        d_step { fetch() };
#endif
        LOOK(FIRST(core), MAKE_DUE);
        LOOK(SECOND(core), MAKE_DUE)
    :: else
    fi;
    d_step {
        do
        :: due ->
            next = FIRST(core);
            next = (!(due & BIT(next)) || due & BIT(SECOND(core)) && state[SECOND(core)] < state[next] -> SECOND(core) : next);
            perform(next);
            due = due & ~BIT(next); fenced = fenced & ~BIT(next)
        :: else -> break
        od;
        if
        :: hasRequest -> perform(REQUEST)
        :: else
        fi;
        /* What is left might as well not have been fetched, which saves states. */
        inbox[core] = inbox[core] | fenced;
        hasRequest = false; limit = 0; next = 0; fenced = 0
    }
}

proctype Core(byte core) {
    byte fenced, due, next;
    bool hasRequest;
    do
    :: ran[core] == (BIT(FIRST(core)) | BIT(SECOND(core)) | (core == 0 -> BIT(REQUEST) : 0)) -> break
    :: d_step { core == 0 && !hasRequest && !(ran[core] & BIT(REQUEST)) -> hasRequest = true; precede(seen, REQUEST) }
    :: STALLING & BIT(core) && (inbox[core] || hasRequest) -> turn()
    :: atomic { !(STALLING & BIT(core)) && (inbox[core] || hasRequest) -> turn() }
    od
}

init { byte n; atomic { for (n : 0 .. CORES - 1) { run Sender(n); run Core(n) } } }
