-- Runs in the Redis server to which `aitta export` writes, not in Aitta. See RedisDatabase and RedisEdits.
--
-- KEYS: the export's state, and the set of keys that must be copied again.
-- ARGV: the expected state, the next state or '' to end the export, and for each edit: the key, its expiry time or 0, the number
-- of commands or -1 to copy the key again, and for each command the number of its words and these words.
-- Returns nil if the state is another one. Otherwise, each key that was added to the set, followed by the reason.

if (redis.call('GET', KEYS[1]) or '') ~= ARGV[1] then
  return false
end
-- Redis checks its memory only at a script's first write. It also undoes nothing, so a script that fails leaves this state.
redis.call('SET', KEYS[1], 'interrupted')

local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

-- Inserts an item before the item at an index. LINSERT finds its place by value, and the marker is a value that no list has.
local function insert(key, index, item, marker)
  local successor = redis.call('LINDEX', key, index)
  redis.call('LSET', key, index, marker)
  redis.call('LINSERT', key, 'AFTER', marker, successor)
  redis.call('LSET', key, index, item)
end

-- Runs a command. Returns nil if it had its effect, and otherwise the reason.
local function run(first, last)
  local name = ARGV[first]
  if name == 'INSERT' then
    return insert(unpack(ARGV, first + 1, last))
  elseif name == 'RENAME' and redis.call('EXISTS', ARGV[first + 1]) == 0 then
    -- All fields of a staged hash have expired.
    return nil
  end
  local reply = redis.pcall(unpack(ARGV, first, last))
  if type(reply) == 'table' and reply.err then
    if reply.err:sub(1, 9) == 'BUSYGROUP' then
      return nil
    end
    return name .. ': ' .. reply.err
  end
  if (name == 'EXISTS' or name == 'XNACK') and reply == 0
      or name == 'XCLAIM' and #reply == 0
      or (name == 'HPEXPIREAT' or name == 'HPERSIST') and (reply[1] or -2) == -2 then
    return name .. ': the key, field or entry is missing'
  end
end

local outdated = {}
local at = 3
while at <= #ARGV do
  local key, expiry, commands = ARGV[at], ARGV[at + 1], tonumber(ARGV[at + 2])
  at = at + 3
  local isExpired = expiry ~= '0' and tonumber(expiry) <= now
  local problem = commands < 0 and 'the change has no command' or nil
  for _ = 1, commands do
    local words = tonumber(ARGV[at])
    if not isExpired and not problem then
      local hasRun, result = pcall(run, at + 1, at + words)
      problem = hasRun and result or not hasRun and ARGV[at + 1] .. ': ' .. tostring(result) or nil
    end
    at = at + 1 + words
  end
  if isExpired then
    redis.call('UNLINK', key)
  elseif problem then
    redis.call('SADD', KEYS[2], key)
    outdated[#outdated + 1] = key
    outdated[#outdated + 1] = problem
  elseif expiry ~= '0' then
    redis.call('PEXPIREAT', key, expiry)
  end
end

if ARGV[2] == '' then
  redis.call('DEL', KEYS[1], KEYS[2])
else
  redis.call('SET', KEYS[1], ARGV[2])
end
return outdated
