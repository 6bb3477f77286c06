"""The Lua of the jobs. Some scripts are typical loads, and the others do in Redis what a command of Headcount does."""

import hashlib

SCRIPTS = {
    "EMPTY": "return 1",
    "READ": "return redis.call('HGET', KEYS[1], ARGV[1])",
    "LOOP": "local sum = 0 for i = 1, 10 do sum = sum + redis.call('HINCRBY', KEYS[1], i, 1) end return sum",
    "SLOW": "local sum = 0 for i = 1, 1000000 do sum = sum + i end return 1",
    "JSON": """local job = cjson.decode(redis.call('GET', KEYS[1]) or '{"tries":0,"tags":["a","b"]}')
        job.tries = job.tries + 1 redis.call('SET', KEYS[1], cjson.encode(job)) return job.tries""",
    "UNLOCK": "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0",
    # A limiter with a fixed window. The argument is its seconds.
    "FIXED": "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n",
    # A limiter with a sliding window, whose client tells the time. The arguments are the start of the window and its end.
    "SLIDING": """redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, ARGV[1])
        if redis.call('ZCARD', KEYS[1]) >= 1000000 then return 0 end
        redis.call('ZADD', KEYS[1], ARGV[2], ARGV[2]) redis.call('EXPIRE', KEYS[1], 3600) return 1""",
    # A token bucket. The argument is the time.
    "BUCKET": """local was = redis.call('HMGET', KEYS[1], 'tokens', 'at') local now = tonumber(ARGV[1])
        local tokens = math.min(100, (tonumber(was[1]) or 100) + math.max(0, now - (tonumber(was[2]) or now)) / 999)
        local passes = tokens >= 1 if passes then tokens = tokens - 1 end
        redis.call('HSET', KEYS[1], 'tokens', tokens, 'at', now) redis.call('PEXPIRE', KEYS[1], 3600000)
        return {passes and 1 or 0, math.floor(tokens)}""",
    # LIMIT and MLIMIT. The arguments are the maximum, the seconds and perhaps an ID.
    "LIMIT": """local time = redis.call('TIME') local now = time[1] * 1000000 + time[2]
        for i = 1, #KEYS do
            redis.call('ZREMRANGEBYSCORE', KEYS[i], 0, now - ARGV[2] * 1000000)
            if redis.call('ZCARD', KEYS[i]) >= tonumber(ARGV[1]) then return 0 end
        end
        for i = 1, #KEYS do redis.call('ZADD', KEYS[i], now, ARGV[3] or now) redis.call('EXPIRE', KEYS[i], ARGV[2]) end
        return 1""",
    # CL.THROTTLE. The arguments are the burst, the count and the seconds.
    "THROTTLE": """local time = redis.call('TIME') local now, step = time[1] + time[2] / 1000000, ARGV[3] / ARGV[2]
        local full = math.max(tonumber(redis.call('GET', KEYS[1])) or now, now) + step
        local left = math.floor(ARGV[1] + 1 - (full - now) / step)
        if left < 0 then return {1, 0} end
        redis.call('SET', KEYS[1], full, 'EX', math.ceil(full - now)) return {0, left}""",
    # ONCE with INCR. The keys are the token and the counter.
    "ONCE": "if redis.call('SET', KEYS[1], 1, 'NX', 'EX', 3600) then return redis.call('INCR', KEYS[2]) end return 0",
    # SUNIONCARD and SDIFFCARD. The argument is the command whose result is counted.
    "COUNT": "return #redis.call(ARGV[1], KEYS[1], KEYS[2])",
    # A page of a backup. The argument is its number of keys.
    "PAGE": """local page = {}
        for i, key in ipairs(redis.call('SCAN', 0, 'COUNT', ARGV[1])[2]) do page[i] = {key, redis.call('DUMP', key)} end
        return page""",
}

LIBRARY = f"""#!lua name=jobs
redis.register_function('fixed', function(KEYS, ARGV) {SCRIPTS["FIXED"]} end)
redis.register_function{{function_name='read', callback=function(KEYS, ARGV) {SCRIPTS["READ"]} end, flags={{'no-writes'}}}}"""

# In a job, {FIXED} is the digest of that script, and {FIXED_TEXT} is its text.
CONSTANTS = {
    **{name: hashlib.sha1(text.encode()).hexdigest().encode() for name, text in SCRIPTS.items()},
    **{f"{name}_TEXT": text.encode() for name, text in SCRIPTS.items()},
    "LIBRARY": LIBRARY.encode(),
}
