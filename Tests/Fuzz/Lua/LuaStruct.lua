-- The input is a format, a line feed and a record. A record of fixed size must have that size when it is packed again.
local input = ARGV[1]
local split = input:find('\n', 1, true) or #input + 1
local format, record = input:sub(1, split - 1), input:sub(split + 1)
local is_fixed, size = pcall(struct.size, format)
pcall(struct.unpack, format, record, 2 ^ ((record:byte(1) or 0) % 70))
pcall(struct.pack, format, record, -2 ^ 63, 2 ^ 64, 0 / 0, 1e300, record)
local values = {struct.unpack(format, record)}
local packed = struct.pack(format, unpack(values))
if is_fixed and (#packed ~= size or values[#values] ~= size + 1) then error('wrong result', 0) end
