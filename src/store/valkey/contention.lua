-- What engines call while they compete for the same runs or limits (contention.c). The rules for merging are in
-- doc/internals/admission-tree.md, and memory/merge_rules.c is their reference.

local RUN_KEY_BYTES = 18
local RESERVATION_MS = 1000 -- how long a frozen engine can keep a run from others
local NODES_MAX = 8192

---- Reservations: a hash from each engine to the time of its last reservation and the keys of its runs.

-- Returns the set of runs that other engines hold, and the concatenated keys of this engine's runs.
local function read_reservations(hash, engine)
  local all, now, taken, own = redis.call('HGETALL', hash), milliseconds(), {}, ''
  redis.set_repl(redis.REPL_NONE) -- reservations are only hints, and need no sync
  for i = 1, #all, 2 do
    local runs = all[i + 1]
    if math.abs(now - struct.unpack('>I8', runs)) >= RESERVATION_MS then redis.call('HDEL', hash, all[i])
    elseif all[i] == engine then own = string.sub(runs, 9)
    else for at = 9, #runs, RUN_KEY_BYTES do taken[string.sub(runs, at, at + RUN_KEY_BYTES - 1)] = true end end
  end
  return taken, own
end

local function save_reservation(hash, engine, own, added)
  if #added > 0 then redis.call('HSET', hash, engine, struct.pack('>I8', milliseconds()) .. own .. table.concat(added)) end
end

-- Reads and reserves the first free runs of a range.
-- keys: the reservations, the index; args: the engine, the prefix of runs, how many, from, to
-- returns: how many runs were skipped, and the rows
local function reserve_range(keys, args)
  local wanted, from, skipped, members, added = tonumber(args[3]), args[4], 0, {}, {}
  local taken, own
  repeat
    local asked = wanted + skipped
    local page = redis.call('ZRANGEBYLEX', keys[2], from, args[5], 'LIMIT', 0, asked)
    if #page == 0 then break end
    if not taken then taken, own = read_reservations(keys[1], args[1]) end
    for _, member in ipairs(page) do
      local key = key_of_member(member)
      if taken[key] then skipped = skipped + 1
      elseif #added < wanted then added[#added + 1], members[#members + 1] = key, member end
    end
    from = '(' .. page[#page]
  until #added == wanted or #page < asked
  save_reservation(keys[1], args[1], own, added)
  return {skipped, rows_of_members(args[2], members)}
end

-- keys: the reservations; args: the engine, the prefix of runs, how many, then each candidate's key and version
-- returns: how many candidates were skipped, and the positions of the reserved ones
local function reserve_runs(keys, args)
  local taken, own = read_reservations(keys[1], args[1])
  local wanted, skipped, added, positions = tonumber(args[3]), 0, {}, {}
  for at = 4, #args, 2 do
    if #added == wanted then break end
    if taken[args[at]] or redis.call('GETRANGE', args[2] .. args[at], 0, 7) ~= args[at + 1] then skipped = skipped + 1
    else added[#added + 1], positions[#positions + 1] = args[at], (at - 4) / 2 end
  end
  save_reservation(keys[1], args[1], own, added)
  return {skipped, positions}
end

---- Prefetching

local function own_part(node) return string.match(node.place, '%^?([^ ]*)$') end

-- The i-th open child of a node gets 1/i of the node's runs.
-- args: the schema, then each root's ID, filter and number of runs
-- returns: 0, and a list of answers as read_answer in contention.c takes them
local function read_subtrees(_, args)
  local schema, nodes, answers = cjson.decode(args[1]), {}, {}
  local function look_up(what, kind, key, ...)
    answers[#answers + 1] = {what, 1, {redis.call('GET', kind.prefix .. key) or nil}, ...}
  end
  for at = 2, #args, 3 do nodes[#nodes + 1] = {id = args[at], only = args[at + 1], runs = tonumber(args[at + 2])} end
  for _, node in ipairs(nodes) do
    local only, entered = node.only or '', 0
    local width = 2 * node.runs + (only == '' and 2 or 64)
    local children = rows_of_members(schema.queue.prefix, members_with_prefix(schema.children, node.id, width))
    answers[#answers + 1] = {0, width, children, node.id}
    for _, row in ipairs(children) do
      local readable, child = pcall(decode, schema.queue, row)
      if not readable or not child.place or child.shut == 1 or #nodes >= NODES_MAX then break end
      if only == '' or string.find(only, child.place, 1, true) then
        entered = entered + 1
        child.runs = math.ceil(node.runs / entered)
        nodes[#nodes + 1] = child
      end
    end
    if node.place then
      local part, runs = own_part(node), members_with_prefix(schema.queued, node.id, node.runs + 1)
      answers[#answers + 1] = {1, node.runs + 1, rows_of_members(schema.runs, runs), node.id}
      if string.find(part, '^/') then
        look_up(3, schema.lane_share, node.lane_id .. '\0' .. string.sub(part, 2) .. '\0', string.sub(part, 2), node.lane_id)
      elseif not string.find(part, '^[=$]') then
        look_up(2, schema.named_limit, part .. '\0', part)
        if not string.find(part, ':') then look_up(2, schema.named_limit, part .. ':*\0', part .. ':*') end
      end
    end
  end
  return {0, answers}
end

---- Merging. A change has a record's `key`, and the record as it was loaded (`base`), is wanted (`ours`) and is `stored`.

-- Adds the starts that `ours` has beyond `base` to the stored rate windows (op/limit/window.c), unless they don't fit.
local function merge_starts(base, ours, stored, per)
  local layout, merged, at = '>I8I8' .. string.rep('I4', 33), '', 1
  if #stored ~= #ours or not per then return nil end
  for duration, most in string.gmatch(per, '(%d+)=(%d+)') do
    if at > #ours then return nil end
    local mine, theirs = {struct.unpack(layout, ours, at)}, {struct.unpack(layout, stored, at)}
    if mine[1] ~= tonumber(duration) or mine[1] ~= theirs[1] then return nil end
    local added, shift = mine[3], math.max(mine[2] - theirs[2], 0)
    if string.sub(base, at, at + 15) == string.sub(ours, at, at + 15) then
      added = added - struct.unpack('>I4', base, at + 16)
    end
    local window, total = {mine[1], theirs[2] + shift}, added
    for i = 3, 35 do
      window[i] = i - shift >= 3 and theirs[i - shift] or 0
      total = total + window[i]
    end
    if total > tonumber(most) then return nil end
    window[3] = window[3] + added
    merged, at = merged .. struct.pack(layout, unpack(window)), at + 148
  end
  return merged
end

local MERGED_FIELDS = {version = 1, name = 1, running = 1, open = 1, starts = 1, closes = 1, steps_wait = 1, next_due_at = 1,
                       turns = 1}

local function earlier_due(a, b) return (a == 0 or (b ~= 0 and b < a)) and b or a end

-- Puts the merged counters into change.ours, and writes nothing. Returns false if the batch must run again.
local function plan_limit(schema, change)
  local base, ours, stored = change.base, change.ours, change.stored
  ours.name = string.sub(change.key, 1, -2)
  change.bounds = ours
  local name = ours.defined_at == 0 and string.match(ours.name, '^[^:]*:')
  if name then change.bounds = load_record(schema.named_limit, name .. '*\0') end
  -- On a shard, the bounds are the permits that it holds (op/limit/holding.h).
  local held = {string.match(ours.permits or '', '^(%d+) (%d+)')}
  change.contended = change.contended or math.max(ours.running, ours.open) >= 2 ^ 31 -- a counter is negative
  for i, counter in ipairs({'running', 'open'}) do
    if ours[counter] >= 2 ^ 31 then ours[counter] = ours[counter] - 2 ^ 32 end
    ours[counter] = math.max(0, stored[counter] + ours[counter] - base[counter])
    local most = change.bounds['max_' .. counter]
    if most >= 0 and held[i] then most = math.min(most, tonumber(held[i])) end
    if change.contended and most >= 0 and ours[counter] > math.max(most, stored[counter]) then return false end
  end
  if not change.contended then return true end
  if ours.permits ~= base.permits or string.sub(ours.name, 1, 1) == '#' then return false end
  for _, field in ipairs(schema.named_limit.fields) do
    if not MERGED_FIELDS[field[1]] and stored[field[1]] ~= base[field[1]] then return false end
  end
  if ours.turns == base.turns then ours.turns = stored.turns end
  if stored.turns ~= base.turns and stored.turns ~= ours.turns then return false end
  if ours.starts == base.starts or (not ours.starts and stored.starts ~= base.starts) then
    ours.starts = stored.starts
  elseif stored.starts and stored.starts ~= base.starts then
    ours.starts = merge_starts(base.starts or '', ours.starts, stored.starts, change.bounds.per)
    if not ours.starts then return false end
  end
  if stored.next_due_at ~= base.next_due_at then
    ours.next_due_at = earlier_due(stored.next_due_at, ours.next_due_at == base.next_due_at and 0 or ours.next_due_at)
  end
  return true
end

-- Returns whether the limit has become due.
local function save_limit(schema, change, commit)
  local ours, stored, contended, due = change.ours, change.stored, change.contended, false
  if contended and ours.steps_wait + stored.steps_wait > 0 then
    ours.steps_wait = #members_with_prefix(schema.throttled, change.key, 1)
  end
  if (contended or ours.closes == 0) and ours.closes + stored.closes > 0 then
    local most = change.bounds.max_running
    ours.closes = #members_with_prefix(schema.closed, change.key, 1)
    due = ours.closes == 1 and (not contended or most < 0 or ours.running < most)
  end
  local forgets_starts = ours.defined_at + ours.running + ours.next_due_at == 0 and ours.starts
  due = due or (contended and (ours.steps_wait == 1 or forgets_starts))
  if due then ours.next_due_at = earlier_due(ours.next_due_at, commit.now) end
  local used = ours.version > 0 and not contended
  for _, field in ipairs(schema.named_limit.fields) do
    used = used or (field[1] ~= 'name' and field[1] ~= 'turns' and ours[field[1]] ~= DEFAULTS[field[2]])
  end
  save_record(schema.named_limit, change.key, stored, used and ours or nil, commit.stamp)
  return due
end

local function save_share(schema, change, commit)
  local base, ours, stored = change.base, change.ours, change.stored
  if ours.version == 0 then -- a share that still has nodes is deleted together with the last one
    if stored.queues + stored.weight == 0 then save_record(schema.lane_share, change.key, stored, nil) end
    return
  end
  if stored.version > 0 and stored.turn ~= base.turn then
    local most = math.floor(commit.claims * 2 ^ 20 / math.max(stored.weight, 1))
    ours.turn = math.max(stored.turn, ours.turn) + math.max(0, math.min(stored.turn - base.turn, ours.turn - base.turn, most))
  end
  if ours.weight == base.weight then ours.weight = stored.weight end
  ours.latest, ours.queues = math.max(stored.latest, ours.latest), stored.queues
  save_record(schema.lane_share, change.key, stored, ours, commit.stamp)
end

local function count_share_node(schema, node, difference, commit)
  local name = string.match(own_part(node), '^/(.+)')
  if not name then return end
  local key = node.lane_id .. '\0' .. name .. '\0'
  local stored = load_record(schema.lane_share, key)
  local share = copy_record(stored)
  if stored.version == 0 then share.lane_id, share.name, share.turn = node.lane_id, name, node.turn end
  share.queues = math.max(0, share.queues + difference)
  save_record(schema.lane_share, key, stored, share.queues + share.weight > 0 and share or nil, commit.stamp)
end

local function read_sorted_i8(member, at)
  local high, low = struct.unpack('>I4I4', member, at)
  return (high - 2 ^ 31) * 2 ^ 32 + low
end

-- Keeps the node's rank from being later than a run or child, whose index member has its priority at `at`.
local function cover(node, turn, member, at)
  local priority, created_at = 2 ^ 31 - 1 - struct.unpack('>I4', member, at), read_sorted_i8(member, at + 4)
  created_at = tonumber(string.match(node.place, ' %$[^ ]*~(%d+)$') or created_at) -- a node of requeued runs
  local earlier = created_at < node.created_at
  if priority ~= node.priority then earlier = priority > node.priority end
  if turn ~= node.turn then earlier = turn < node.turn end
  if earlier then node.turn, node.priority, node.created_at = turn, priority, created_at end
  node.idle = 0
end

local function save_node(schema, change, commit)
  local base, stored, deleted = change.base, change.stored, change.ours.version == 0
  if deleted and stored.version == 0 then return end
  local ours = deleted and base or change.ours
  local run = members_with_prefix(schema.queued, change.key, 1)[1]
  local child = members_with_prefix(schema.children, change.key, 1)[1]
  if not run and not child then
    if stored.version == 0 and base.version > 0 then return end
    if deleted then
      save_record(schema.queue, change.key, stored, nil)
      return count_share_node(schema, ours, -1, commit)
    end
  end
  local node = copy_record(stored.version > 0 and stored or ours)
  node.closed_by = stored.closed_by
  if ours.closed_by ~= base.closed_by or ours.closed_at ~= base.closed_at then
    node.closed_by, node.closed_at = ours.closed_by, ours.closed_at
  end
  if ours.idle ~= base.idle then node.idle = ours.idle end
  if ours.turn ~= base.turn or ours.priority ~= base.priority or ours.created_at ~= base.created_at then
    node.turn, node.priority, node.created_at = ours.turn, ours.priority, ours.created_at
  end
  local in_share = string.find(' ' .. node.place, ' /', 1, true)
  local keeps_turn = in_share or node.turn == 0
  if run then cover(node, keeps_turn and node.turn or load_record(schema.lane_share, node.lane_id .. '\0\0').turn, run, 17) end
  if child and string.byte(child, 17) == 0 then cover(node, in_share and node.turn or read_sorted_i8(child, 18), child, 26) end
  node.shut = (node.idle == 1 or node.closed_by) and 1 or 0
  -- Written even if it is unchanged, because engines that don't merge detect an arriving run by the version.
  save_record(schema.queue, change.key, stored, node, commit.stamp)
  if stored.version == 0 then count_share_node(schema, node, 1, commit) end
end

-- Ends the engine's reservations, and does `apply` together with a merge.
-- keys: as for apply; args: as for apply, then each change (kind, key, base, ours) with parents before their children,
-- their number, the schema, the time, the most runs that were claimed, the stamp, the engine and the reservations
-- returns: as apply does, then whether a limit has become due, and whether another engine had changed a record
local function apply_merged(keys, args)
  local function pop() return table.remove(args) end
  redis.call('HDEL', pop(), pop())
  local commit = {stamp = pop(), claims = tonumber(pop()), now = tonumber(pop())}
  local schema, changes = cjson.decode(pop()), {queue = {}, named_limit = {}, lane_share = {}}
  if redis.call('GET', keys[1]) ~= args[1] then return {-1, 0} end
  local due, contended = false, false
  for _ = 1, tonumber(pop()) do
    local ours, base, key, name = pop(), pop(), pop(), pop()
    local kind = schema[name]
    local stored = redis.call('GET', kind.prefix .. key) or ''
    local change = {key = key, base = decode(kind, base), ours = decode(kind, ours), stored = decode(kind, stored)}
    change.contended = string.sub(stored, 1, 16) ~= string.sub(base, 1, 16)
    contended = contended or change.contended
    if name == 'named_limit' and not plan_limit(schema, change) then return {0, 0} end
    table.insert(changes[name], change)
  end
  local result = apply(keys, args)
  if result[1] ~= 1 then return result end
  for _, change in ipairs(changes.lane_share) do save_share(schema, change, commit) end
  for _, change in ipairs(changes.queue) do save_node(schema, change, commit) end
  for _, change in ipairs(changes.named_limit) do due = save_limit(schema, change, commit) or due end
  return {1, result[2], due and 1 or 0, contended and 1 or 0}
end
