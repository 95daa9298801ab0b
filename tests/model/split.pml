/*
 * A split: from one log entry on, the fence, shard 0 no longer decides every
 * reservation. Of one buyer, whose new home is shard 1, no key takes stock
 * twice, and nobody counts more units of a SKU for the buyer than the limit.
 *
 * The rule: behind the fence a request stays at shard 0 if that knows its key,
 * or counts any units for its buyer. Else it belongs to its new home. That home
 * asks first: any replica of shard 0 that has the fence, however old. Nothing
 * else is known of each other, and no counts are added up.
 *
 * A split may leave shards inactive. The new home then takes requests only after
 * an entry in its own log has given it the number of active shards. Without the
 * number, it would compute another home, which can be an inactive shard.
 *
 * A step is a log entry, or a look at a replica. Requests and their repetitions
 * come to either shard at any time, through routers that know of the split and
 * others; and whoever has asked may be late with the entry that follows, or
 * gone, or send it twice.
 */

#define KEYS  3
#define SKUS  2
#define LIMIT(s) (2 - (s))              /* units of a SKU for the buyer */
#define TAKES(k, s) ((k) == 2 || (k) == (s))    /* the last key is of a cart */

#define NEW   0
#define HELD  1                         /* or sold: it counts for the buyer */
#define ENDED 2                         /* expired: a late confirmation may take the units again */

typedef shard {
	bool fence;
	byte is[KEYS];                  /* the reservation of each key */
	byte units[SKUS];               /* that count for the buyer */
};
shard at[2];
shard old[2];                           /* replicas of shard 0 that are behind */
#ifdef NO_NUMBER                        /* the new home does not wait for the number */
shard inactive;
#endif
bool activated;                         /* the new home has the number of active shards */
bool asked[KEYS];                       /* the new home may have it in its log, now or later */
byte taken[KEYS];                       /* how many reservations a key has got */

#ifdef PER_SKU                          /* only the SKUs that are asked for */
#define COUNTS(x, k) (TAKES(k, 0) && x.units[0] > 0 || TAKES(k, 1) && x.units[1] > 0)
#else
#define COUNTS(x, k) (x.units[0] + x.units[1] > 0)
#endif
#define STAYS(x, k) (x.is[k] != NEW || COUNTS(x, k))

#ifdef NO_FENCE                         /* a replica that has not heard of the split is believed */
#define KNOWS(x) true
#else
#define KNOWS(x) x.fence
#endif

#ifdef RETAKE                           /* late confirmations don't mind that the buyer has moved */
#define GONE(i, k) false
#else
#define GONE(i, k) ((i) == 0 && at[0].fence && !COUNTS(at[0], k))
#endif

#define FITS(x, k) (!(TAKES(k, 0) && x.units[0] >= LIMIT(0)) && !(TAKES(k, 1) && x.units[1] >= LIMIT(1)))

inline add(x, k, n) {
	x.units[0] = x.units[0] + (TAKES(k, 0) -> n : 0);
	x.units[1] = x.units[1] + (TAKES(k, 1) -> n : 0)
}

/* A reservation in a shard's log: a known key gets its first answer again. */
inline reserve(x, k) {
	if
	:: x.is[k] == NEW && FITS(x, k) ->
		x.is[k] = HELD;
		add(x, k, 1);
		taken[k]++
	:: else
	fi
}

inline copy(i) {
	old[i].fence = at[0].fence;
	old[i].is[0] = at[0].is[0]; old[i].is[1] = at[0].is[1]; old[i].is[2] = at[0].is[2];
	old[i].units[0] = at[0].units[0]; old[i].units[1] = at[0].units[1]
}

active proctype World() {
	byte k, i;
end:	do
	:: d_step { !at[0].fence -> at[0].fence = true }
	:: d_step { at[0].fence && !activated -> activated = true }
	:: atomic { select(i : 0 .. 1); copy(i); i = 0 }
	:: atomic { select(k : 0 .. (KEYS - 1));        /* a request at shard 0 */
		if
#ifndef LEAK                            /* the fence lets everything through */
		:: at[0].fence && !STAYS(at[0], k) -> asked[k] = true
		:: !at[0].fence || STAYS(at[0], k) -> reserve(at[0], k)
#else
		:: reserve(at[0], k)
#endif
		fi;
		k = 0 }
	:: atomic { select(k : 0 .. (KEYS - 1)); select(i : 0 .. 1);    /* at the new home */
		if
#ifndef NO_ASK                          /* it does not ask */
		:: KNOWS(old[i]) && !STAYS(old[i], k) -> asked[k] = true
		:: !KNOWS(old[i]) || STAYS(old[i], k)   /* shard 0 shall decide */
#else
		:: asked[k] = true
#endif
		fi;
		k = 0; i = 0 }
	:: atomic { select(k : 0 .. (KEYS - 1));
		if
		:: asked[k] && activated -> reserve(at[1], k)
#ifdef NO_NUMBER
		:: asked[k] && !activated -> reserve(inactive, k)
#endif
		:: !asked[k] || !activated
		fi;
		k = 0 }
	:: atomic { select(k : 0 .. (KEYS - 1)); select(i : 0 .. 1);    /* it is canceled, expires or comes back */
		if
		:: at[i].is[k] == HELD -> add(at[i], k, -1); at[i].is[k] = ENDED
		:: at[i].is[k] != HELD
		fi;
		k = 0; i = 0 }
	:: atomic { select(k : 0 .. (KEYS - 1)); select(i : 0 .. 1);    /* a late confirmation */
		if
		:: at[i].is[k] == ENDED && FITS(at[i], k) && !GONE(i, k) ->
			add(at[i], k, 1); at[i].is[k] = HELD
		:: at[i].is[k] != ENDED || !FITS(at[i], k) || GONE(i, k)
		fi;
		k = 0; i = 0 }
	:: d_step {
		assert(taken[0] <= 1 && taken[1] <= 1 && taken[2] <= 1);
		assert(at[0].units[0] + at[1].units[0] <= LIMIT(0) && at[0].units[1] + at[1].units[1] <= LIMIT(1)) }
	od
}
