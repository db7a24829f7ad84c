-- Builds the environment of scripts: see io.aitta.redis.lua.Sandbox. The argument has the functions that are written in Java.
-- This file keeps the real globals, and scripts get read-only views of those listed at its end.

for name, fn in pairs(...) do
  local library, field = name:gmatch('(.+)%.(.+)')()
  _G[library] = _G[library] or {}
  _G[library][field] = fn
end

local globals = {}

-- Read-only tables. A script must leave nothing behind for the next one. ----------------------------------------------

local views = {}

local function check_writable(t)
  if views[t] then error('Attempt to modify a readonly table', 3) end
end

local meta_view = {}

local function view_of(t, view)
  view = view or {}
  views[view] = true
  return setmetatable(view, {
    __index = t,
    __newindex = function() check_writable(view) end,
    __metatable = meta_view,
  })
end

view_of({}, meta_view)
getmetatable('').__metatable = meta_view

function globals.rawset(t, ...) check_writable(t) return rawset(t, ...) end
function globals.setmetatable(t, ...) check_writable(t) return setmetatable(t, ...) end

function globals.collectgarbage(option)
  if option == nil or option == 'collect' or option == 'count' or option == 'step' then
    return collectgarbage(option)
  end
  return 0
end

-- C functions that could run for long without allocating or calling, and so without noticing an abort. ----------------

local MAX_POSITION = 2 ^ 22 -- no longer array fits into the memory limit
local insert, remove, sort, rep = table.insert, table.remove, table.sort, string.rep

local function check_position(position)
  position = tonumber(position) or 0
  if not (position >= -MAX_POSITION and position <= MAX_POSITION) then error('position out of bounds', 3) end
end

local function check_length(t)
  if type(t) == 'table' and #t > MAX_POSITION then error('table too long', 3) end
end

function table.insert(t, ...)
  check_writable(t)
  if select('#', ...) > 1 then check_length(t) check_position(...) end
  return insert(t, ...)
end

function table.remove(t, ...) check_length(t) return remove(t, ...) end

local function less(a, b) return a < b end
function table.sort(t, order) check_length(t) return sort(t, order or less) end

-- Extreme positions also overflow in unpack (CVE-2025-46817).
function globals.unpack(t, ...)
  local from, to = ...
  check_length(t) check_position(from) check_position(to)
  return unpack(t, ...)
end

function string.rep(s, count) return s == '' and s or rep(s, count) end

-- These may convert thousands of huge strings to numbers. Do it here first, where the time limit applies.
local function convert_first(...)
  if select('#', ...) > 8 then
    for _, argument in pairs({...}) do tonumber(argument) end
  end
  return ...
end

local char, format, max, min = string.char, string.format, math.max, math.min
function string.char(...) return char(convert_first(...)) end
function string.format(...) return format(convert_first(...)) end
function math.max(...) return max(convert_first(...)) end
function math.min(...) return min(convert_first(...)) end

-- Patterns, over the matcher in Java. ---------------------------------------------------------------------------------

local find, gsub, sub = string.find, string.gsub, string.sub

local function captures(s, from, to, ...)
  if ... then return ... end
  return sub(s, from, to)
end

function string.gmatch(s, pattern)
  local at, length = 1, string.len(s)
  if sub(pattern, 1, 1) == '^' then pattern = '%' .. pattern end
  local function advance(from, to, ...)
    if not from then return end
    at = max(from, to) + 1
    return captures(s, from, to, ...)
  end
  return function()
    if at <= length + 1 then return advance(find(s, pattern, at)) end
  end
end
string.gfind = string.gmatch

function string.gsub(s, pattern, replacement, limit)
  local replace = type(replacement) == 'table' and function(key) return replacement[key] end or replacement
  if type(replace) ~= 'function' then return gsub(s, pattern, replacement, limit) end
  local parts, count, at, copied = {}, 0, 1, 0
  local function advance(from, to, ...)
    if not from then return false end
    local value = replace(captures(s, from, to, ...)) or sub(s, from, to)
    if type(value) ~= 'string' and type(value) ~= 'number' then
      error('invalid replacement value (a ' .. type(value) .. ')', 3)
    end
    count = count + 1
    parts[count] = sub(s, copied + 1, from - 1) .. value
    at, copied = max(from, to) + 1, to
    return at <= string.len(s) + 1 and sub(pattern, 1, 1) ~= '^'
  end
  while count < (tonumber(limit) or math.huge) and advance(find(s, pattern, at)) do end
  return table.concat(parts) .. sub(s, copied + 1), count
end

-- Errors, coroutines and loading. -------------------------------------------------------------------------------------

-- As in Redis, pcall returns the text of an error reply.
local function unwrap(ok, ...)
  local text = not ok and type(...) == 'table' and rawget(..., 'err')
  if type(text) == 'string' then return false, text end
  return ok, ...
end
function globals.pcall(...) return unwrap(host.pcall(...)) end

-- The handler runs after the stack is unwound. Lua's xpcall would run it with hooks disabled, and so without a limit.
local function handle(handler, ok, ...)
  if ok then return true, ... end
  return false, (select(2, host.pcall(handler, ...)))
end
function globals.xpcall(fn, handler) return handle(handler, host.pcall(fn)) end

local function note_line(problem)
  for level = 2, 10 do
    local frame = debug.getinfo(level, 'Sl')
    if frame and frame.source == '@user_script' then
      host.failed_at(frame.currentline)
      break
    end
  end
  return problem
end

local create, watched = coroutine.create, {}

function coroutine.create(fn)
  local thread = create(fn)
  watched[thread] = true -- the watchdog has its address, so it must not be collected
  host.watch(thread)
  return thread
end

-- Lua exits the process if an allocation fails outside a protected call. It has two kinds of those, which we make in
-- advance: the messages that it creates after a call has failed, and the stack of a coroutine that it is about to resume.
preallocated = {'error in error handling', 'C stack overflow', 'cannot resume non-suspended coroutine'}

local resume, status = coroutine.resume, coroutine.status

function coroutine.resume(thread, ...)
  if type(thread) == 'thread' then
    local state = status(thread)
    if state ~= 'suspended' then return false, 'cannot resume ' .. state .. ' coroutine' end
    host.reserve(thread, select('#', ...))
  end
  return resume(thread, ...)
end

local function rethrow(ok, ...)
  if ok then return ... end
  error(..., 0)
end

function coroutine.wrap(fn)
  local thread = coroutine.create(fn)
  return function(...) return rethrow(coroutine.resume(thread, ...)) end
end

local environment = view_of(globals)

function globals.loadstring(source, name)
  local fn, problem = host.compile(source, name or source)
  problem = problem or host.verify(string.dump(fn))
  if problem then return nil, problem end
  return setfenv(fn, environment)
end

function globals.load(reader, name)
  local parts = {}
  for part in reader do
    if part == '' then break end
    insert(parts, part)
  end
  return globals.loadstring(table.concat(parts), name or '=(load)')
end

-- What scripts can reach. ---------------------------------------------------------------------------------------------

cjson.null = cjson.decode('null')
redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING = 0, 1, 2, 3
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = '7.4.0', 0x070400

for _, name in ipairs({'_VERSION', 'assert', 'error', 'gcinfo', 'getmetatable', 'ipairs', 'next', 'pairs', 'rawequal',
                       'rawget', 'select', 'tonumber', 'tostring', 'type'}) do
  globals[name] = _G[name]
end
for _, name in ipairs({'bit', 'cjson', 'cmsgpack', 'coroutine', 'math', 'os', 'redis', 'string', 'struct', 'table'}) do
  globals[name] = view_of(_G[name])
end
globals.server = globals.redis -- Valkey's name
globals._G = environment

setmetatable(globals, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
})

return globals, {}, globals.loadstring, note_line
