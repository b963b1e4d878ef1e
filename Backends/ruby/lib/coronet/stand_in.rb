# frozen_string_literal: true

module Coronet
  # What Rails's code takes for its Redis client during one call of the store. It adds tags to writes, and sends commands for several
  # keys to the nodes of those keys. Like a client, it raises when the cache fails.
  class StandIn
    # `millis` is the time to live that Rails has chosen, or nil.
    Write = Struct.new(:key, :payload, :millis, :unless_exist)

    def initialize(link)
      @link = link
    end

    def with = yield(self)
    def pipelined = yield(self)

    # The keys of a node that fails are misses.
    def mget(*keys)
      replies = @link.scatter(@link.server_names(keys).map { |key| ["get", key] })
      replies.grep(Exception).uniq.each { |error| @link.report("get", error) }
      replies.map { |reply| reply unless reply.is_a?(Exception) }
    end

    def del(*keys) = send_all(@link.server_names(keys.flatten).map { |key| ["del", key] }).sum
    def unlink(*keys) = del(*keys)

    # Only inside `collect`.
    def set(key, payload, **modifiers) = (@writes << Write.new(key, payload, modifiers[:px], modifiers[:nx])) && true
    def mapped_mset(payloads) = payloads.each { |key, payload| set(key, payload) }

    def collecting? = !@writes.nil?

    # Returns the writes that Rails makes in the block.
    def collect
      @writes = []
      yield
      @writes
    ensure
      @writes = nil
    end

    # Returns the writes that are stored.
    def store(writes, tags, _options)
      raise ArgumentError, "unless_exist cannot be combined with tags" if tags.any? && writes.any?(&:unless_exist)

      name, *tagging = tags.empty? ? ["set"] : ["tag.set", "TAGS", *@link.server_names(tags)]
      commands = writes.zip(@link.server_names(writes.map(&:key))).map do |write, key|
        [name, key, write.payload, *(["PX", [write.millis, 1].max] if write.millis), *("NX" if write.unless_exist), *tagging]
      end
      writes.zip(send_all(commands)).select(&:last).map(&:first)
    end

    def method_missing(name, ...) = @link.with_stock_client { |client| client.public_send(name, ...) }
    def respond_to_missing?(name, _private) = ::Redis.method_defined?(name)

    private

    # Every node gets its commands, even if another fails.
    def send_all(commands) = @link.scatter(commands).each { |reply| raise reply if reply.is_a?(Exception) }
  end
end
