-- The input is read as a command's reply, as JSON and as MessagePack, and each value is returned. The harness checks the reply.
local input = ARGV[1]
redis.setresp(2 + #input % 2)
local function value(...)
  local _, result = pcall(...)
  return result or false
end
return {
  value(redis.pcall, 'echo', input, #input / 3), value(cjson.decode, input), value(cmsgpack.unpack, input),
  redis.error_reply(input), redis.status_reply(input), {big_number = input}, {verbatim_string = {format = input, string = input}},
}
