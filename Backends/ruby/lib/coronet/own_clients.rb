# frozen_string_literal: true

module Coronet
  # A background thread's copies of the store's clients. The application may have every connection of its pool.
  class OwnClients
    # Starts a thread, and yields its clients on it.
    def self.thread(link, name)
      thread = Thread.new do
        clients = new(link)
        Thread.handle_interrupt(Object => :immediate) { yield clients }
      ensure
        clients&.close
      end
      thread.tap { thread.name = name }
    end

    def initialize(link)
      @link = link
      @copies = Hash.new { |copies, client| copies[client] = client.dup }.compare_by_identity
    end

    # The replies or errors of commands whose second word is their key, in one round trip for each node.
    def scatter(commands)
      clients = commands.map { |words| @copies[@link.node_for(@link.sample, words[1])] }
      node = ->(index) { @link.kind == :cluster ? Cluster.node_of(clients[index], commands[index]) : clients[index] }
      commands.each_index.group_by(&node).values.each_with_object([]) do |indexes, replies|
        indexes.zip(Pipeline.call(clients[indexes.first], commands.values_at(*indexes))) { |index, reply| replies[index] = reply }
      rescue *Failure::ALL => e
        indexes.each { |index| replies[index] = e }
      end
    rescue *Failure::ALL => e
      [e] * commands.size
    end

    # One client for each server that does not pass an invalidation on to the others.
    def servers = @link.servers(@link.sample).map { |client| @copies[client] }

    # The next client reads a cluster's topology anew.
    def close
      @copies.each_value(&:close)
      @copies.clear
    end
  end
end
