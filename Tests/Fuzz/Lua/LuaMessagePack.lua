-- Unpacks the input, and packs each value again. Scalars must survive that.
local input = ARGV[1]
pcall(cmsgpack.unpack_one, input, input:byte(-1))
pcall(cmsgpack.unpack_limit, input, input:byte(1), input:byte(-1))
for _, value in pairs({cmsgpack.unpack(input)}) do
  local copy = cmsgpack.unpack(cmsgpack.pack(value))
  if type(value) == 'table' then
    value[#value + 1] = value
    pcall(cmsgpack.pack, value)
  elseif copy ~= value and value == value then
    error('wrong result', 0)
  end
end
