-- Reads and writes the records of the admission tree inside the server, as row.c and key.c do outside.
--
-- A `kind` comes from describe_kind in contention.c. It has the prefix of its row keys, its fields by their stored
-- number, and its indexes. A field has a name and a type: an unsigned (u) or signed (i) integer of so many bytes, an
-- index (x) whose default is -1, a UUID (id) or a string (s). Integers must be exact in a double.

local function read_varint(text, at)
  local value, scale = 0, 1
  while true do
    local byte = string.byte(text, at)
    at = at + 1
    if byte < 128 then return value + byte * scale, at end
    value, scale = value + (byte - 128) * scale, scale * 128
  end
end

local function varint(value)
  local text = ''
  while value >= 128 do
    text, value = text .. string.char(128 + value % 128), math.floor(value / 128)
  end
  return text .. string.char(value)
end

local DEFAULTS = {u1 = 0, u4 = 0, i4 = 0, i8 = 0, x = -1}
local SIGNED = {i4 = true, i8 = true, x = true}

-- An empty or missing row becomes a record with default values and version 0.
local function decode(kind, row)
  local record, at = {version = 0}, 17
  for _, field in ipairs(kind.fields) do record[field[1]] = DEFAULTS[field[2]] end
  if not row or row == '' then return record end
  record.version = struct.unpack('>I8', row)
  while at <= #row do
    local number, value
    number, at = read_varint(row, at)
    local name, shape = unpack(kind.fields[number + 1])
    if shape == 'id' then value = 16 else value, at = read_varint(row, at) end
    if not DEFAULTS[shape] then value, at = string.sub(row, at, at + value - 1), at + value end
    if SIGNED[shape] then value = value % 2 == 0 and value / 2 or -(value + 1) / 2 end
    record[name] = value
  end
  return record
end

local function encode(kind, record)
  local parts = {}
  for number, field in ipairs(kind.fields) do
    local value, shape = record[field[1]], field[2]
    if value ~= DEFAULTS[shape] then
      if SIGNED[shape] then value = value < 0 and -2 * value - 1 or 2 * value end
      if DEFAULTS[shape] then value = varint(value) end
      parts[#parts + 1] = varint(number - 1) .. (shape == 's' and varint(#value) or '') .. value
    end
  end
  return table.concat(parts)
end

-- Each part has a field's name, its type, and whether it is descending, which only signed integers are.
local function sort_key(parts, record)
  local key = ''
  for _, part in ipairs(parts) do
    local value, shape = record[part[1]], part[2]
    if part[3] then value = -value - 1 end
    if shape == 's' then value = value .. '\0'
    elseif shape == 'u1' then value = string.char(value)
    elseif shape == 'i4' then value = struct.pack('>I4', value + 2 ^ 31)
    elseif shape == 'i8' then value = struct.pack('>I4I4', math.floor(value / 2 ^ 32) + 2 ^ 31, value % 2 ^ 32) end
    key = key .. value
  end
  return key
end

local function index_member(index, record, key)
  if not record or record.version == 0 or (index.when and (record[index.when] or 0) == 0) then return nil end
  return sort_key(index.parts, record) .. struct.pack('>H', #key)
end

local function load_record(kind, key) return decode(kind, redis.call('GET', kind.prefix .. key)) end

-- Replaces `stored` with `record`, or deletes it if `record` is nil.
local function save_record(kind, key, stored, record, stamp)
  if record then
    record.version = stored.version + 1
    redis.call('SET', kind.prefix .. key, struct.pack('>I8', record.version) .. stamp .. encode(kind, record))
  else
    redis.call('DEL', kind.prefix .. key)
  end
  for _, index in ipairs(kind.indexes) do
    local old, new = index_member(index, stored, key), index_member(index, record, key)
    if old and old ~= new then redis.call('ZREM', index.key, old) end
    if new and old ~= new then redis.call('ZADD', index.key, 0, new) end
  end
end

local function copy_record(record)
  local copy = {}
  for name, value in pairs(record) do copy[name] = value end
  return copy
end

-- No index that is read here continues a prefix with eight bytes of 255.
local function members_with_prefix(index, prefix, limit)
  return redis.call('ZRANGEBYLEX', index, '[' .. prefix, '(' .. prefix .. string.rep('\255', 8), 'LIMIT', 0, limit)
end

local function key_of_member(member) return string.sub(member, -struct.unpack('>H', member, #member - 1) - 2, -3) end

local function rows_of_members(prefix, members)
  for i = 1, #members do members[i] = prefix .. key_of_member(members[i]) end
  return gather({}, 'MGET', nil, members, 1, #members)
end
