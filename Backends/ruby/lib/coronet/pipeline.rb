# frozen_string_literal: true

module Coronet
  # Sends commands for one node in one round trip. A command that the node rejects has its error in place of a reply. Raising it
  # would hide the other replies, and with them the tokens of leases.
  module Pipeline
    OLD_CLIENT = ::Redis::VERSION.to_i < 5
    # The first versions of redis-rb 5 always raise.
    OPTIONS = (::Redis.instance_method(:pipelined).parameters.include?(%i[key exception]) ? { exception: false } : {}).freeze
    private_constant :OLD_CLIENT, :OPTIONS

    class << self
      def call(client, commands)
        return on_cluster(client, commands) if Cluster.client?(client)

        OLD_CLIENT ? client.send(:synchronize) { |connection| exchange(connection, commands) } : pipelined(client, commands)
      end

      # Like `call`, as one transaction. Yields the error if the server refuses that, in which case it has run no command.
      def call_atomically(client, commands)
        opening, *queued, replies = call(client, [["multi"], *commands, ["exec"]])
        # Without a transaction, each command has run by itself.
        return queued if opening.is_a?(Exception)
        return translate(replies) if replies.is_a?(Array)
        raise replies unless refused?(replies)

        yield [*queued, replies].grep(Exception).first
      rescue ::Redis::CommandError => e
        OLD_CLIENT || OPTIONS.any? || !refused?(e) ? raise : yield(e)
      end

      private

      def refused?(error) = error.message.start_with?("EXECABORT", "CROSSSLOT")

      def exchange(connection, commands) = connection.process(commands) { commands.map { connection.read } }

      def pipelined(client, commands)
        translate(client.pipelined(**OPTIONS) { |batch| commands.each { |words| batch.call(*words) } })
      end

      def translate(replies)
        return replies if OLD_CLIENT

        replies.map { |reply| reply.is_a?(::RedisClient::Error) ? ::Redis::CommandError.new(reply.message) : reply }
      end

      def on_cluster(client, commands)
        return pipelined(client, commands) unless OLD_CLIENT

        replies = client.send(:synchronize) { |cluster| exchange(cluster.send(:assign_node, commands.first), commands) }
        replies.zip(commands).map { |reply, words| redirected?(reply) ? attempt(client, words) : reply }
      rescue ::Redis::BaseError => e
        # Only a single command that fails makes the client look for the node's successor.
        attempt(client, ["exists", commands.first[1]]) unless OLD_CLIENT && Failure.timeout?(e)
        raise e
      end

      def redirected?(reply) = reply.is_a?(::Redis::CommandError) && reply.message.start_with?("MOVED", "ASK")

      def attempt(client, words)
        client.call(*words)
      rescue *Failure::ALL => e
        e
      end
    end
  end
end
