# Usage: ruby client.rb PORT PREFIX. Prints what it read back, as JSON.
require "json"
require "redis"

port, prefix = ARGV
cluster = Redis.new(cluster: ["redis://127.0.0.1:#{port}"], timeout: 20)
keys = (0...100).map { |n| "#{prefix}:#{n}" }
keys.each_with_index { |key, n| cluster.set(key, "value #{n}", ex: 600) }
transaction = cluster.multi do |multi|
  multi.incr("{#{prefix}}:a")
  multi.incrby("{#{prefix}}:b", 2)
end
puts JSON.generate(values: keys.map { |key| cluster.get(key) }, transaction: transaction)
