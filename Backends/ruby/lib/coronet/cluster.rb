# frozen_string_literal: true

module Coronet
  # What differs between the cluster clients of redis-rb 4 and 5, and which keys share a node.
  module Cluster
    SLOTS = 16_384
    TOPOLOGY_ATTEMPTS = 5

    # While redis-rb 4 reads the topology, it skips a node that refuses the connection, but gives up at one that is silent.
    SKIP_SILENT_NODES = Module.new do
      %i[fetch_slot_info fetch_node_info fetch_command_details].each do |name|
        define_method(name) do |node|
          super(node)
        rescue ::Redis::TimeoutError => e
          raise ::Redis::CannotConnectError, "#{node.id}: #{e.message}"
        end
      end
    end
    private_constant :SKIP_SILENT_NODES

    class << self
      # Loads the cluster client, so that a missing gem is an error at boot.
      def prepare
        if ::Redis::VERSION.to_i >= 5
          require_clustering
        else
          require "redis/cluster"
          loaders = [::Redis::Cluster::SlotLoader, ::Redis::Cluster::NodeLoader, ::Redis::Cluster::CommandLoader]
          loaders.each { |loader| loader.singleton_class.prepend(SKIP_SILENT_NODES) }
        end
      end

      # Without worker threads, `Attempts` sees the requests for the topology too.
      def client(urls, **options)
        return ::Redis.new(cluster: urls, **options) if ::Redis::VERSION.to_i < 5

        ::Redis::Cluster.new(nodes: urls, concurrency: { model: :none }, **options)
      end

      def client?(client) = client.respond_to?(:_client) && client._client.class.name.include?("Cluster")

      # Something that is equal for the commands that the client sends to one node.
      def node_of(client, words) = router(client).send(:find_node_key, words)

      # Neither client has a public way to do this.
      def call_primaries(client, words)
        client.send(:synchronize) do |cluster|
          nodes = router(client).instance_variable_get(:@node)
          next cluster.send(:handle_errors) { nodes.call_primaries(:call_v, words, []) } if ::Redis::VERSION.to_i >= 5

          begin
            nodes.call_master(words)
          rescue ::Redis::InheritedError
            retry
          end
        end
      end

      # A predicate for the keys that have the same primary as `key`. Asks the cluster.
      def neighbours(client, key)
        owners = slot_ranges(client).to_h { |first, last, primary| [first..last, primary.first(2)] }
        owner = ->(name) { slot(name).then { |number| owners.find { |range, _| range.cover?(number) }&.last } }
        primary = owner.call(key)
        ->(other) { owner.call(other) == primary }
      end

      # The CRC-16/XMODEM of the key, or of its hash tag.
      def slot(key)
        bytes = key.b
        bytes = bytes[/\A[^{]*\{([^}]+)\}/n, 1] || bytes
        checksum = bytes.each_byte.reduce(0) do |sum, byte|
          8.times.reduce(sum ^ (byte << 8)) { |bits, _| bits.anybits?(0x8000) ? (bits << 1) ^ 0x11021 : bits << 1 }
        end
        checksum % SLOTS
      end

      private

      def router(client)
        cluster = client._client
        ::Redis::VERSION.to_i >= 5 ? cluster.send(:handle_errors) { cluster.send(:router) } : cluster
      end

      # The client asks a random node, which can be the silent one.
      def slot_ranges(client, attempt = 1)
        client.call("cluster", "slots")
      rescue ::Redis::TimeoutError
        attempt < TOPOLOGY_ATTEMPTS ? slot_ranges(client, attempt + 1) : raise
      end

      def require_clustering
        require "redis-clustering"
      rescue LoadError => e
        raise LoadError, "With redis-rb 5, the option cluster: needs the gem redis-clustering. Add it to the Gemfile. (#{e.message})"
      end
    end
  end
end
