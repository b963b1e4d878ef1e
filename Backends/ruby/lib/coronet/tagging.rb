# frozen_string_literal: true

module Coronet
  # The part of CoronetStore that names tags and invalidates them.
  module Tagging
    INVALIDATION_ATTEMPTS = 3
    TAGS_MAX = 128
    TAG_BYTES_MAX = 1024
    # How Ruby formats an object that has no `to_s` of its own.
    MEMORY_ADDRESS = /#<[^ <>]+:0x\h{8}/n

    # Runs its block when the outermost transaction commits. Active Record takes it for a record.
    class AfterCommit
      def initialize(&block) = @block = block
      def committed!(**) = @block.call
      def before_committed!(*) = nil
      def rolledback!(**) = nil
      def trigger_transactional_callbacks? = true
    end
    private_constant :AfterCommit, :MEMORY_ADDRESS

    # Removes the entries that have one of the tags, or with `soft` marks them stale. Inside a transaction of `database` (by default
    # ActiveRecord::Base) that happens when it commits. Raises if some shard may still serve the entries. After a commit
    # it is repeated in the background instead, since Active Record would skip the later callbacks.
    def invalidate_tags(*tags, soft: false, database: nil, **options)
      raise ArgumentError, "pass the tags as arguments, not as tags:" if options.key?(:tags)

      names = tag_names(tags, merged_options(options))
      return if names.empty?

      if (connection = open_transaction(database))
        located = @link.locate_all(names)
        connection.add_transaction_record(AfterCommit.new { invalidate_eventually(names, located, soft) })
      else
        instrument(:invalidate_tags, names) { invalidate(@link.server_names(names), soft) }
      end
      nil
    end

    private

    def tag_names(tags, options)
      (tags.nil? ? [] : flat_tags(tags)).map do |tag|
        name = namespace_key(tag, options).to_s
        raise ArgumentError, "a tag must have 1 to #{TAG_BYTES_MAX} bytes" if tag.empty? || name.bytesize > TAG_BYTES_MAX
        raise ArgumentError, "the tag #{tag.inspect} contains a memory address: use the object's id" if tag.b.match?(MEMORY_ADDRESS)

        name
      end
    end

    # A relation has a `cache_key` too, but stands for its records.
    def flat_tags(tags)
      return [tags.to_s] if [String, Symbol, Integer].any? { |type| tags.is_a?(type) }
      return [record_tag(tags)] if tags.respond_to?(:cache_key) && !tags.respond_to?(:to_ary)
      return tags.flat_map { |tag| flat_tags(tag) }.to_a if tags.is_a?(Enumerable) && !tags.is_a?(Hash)

      raise ArgumentError, "a tag must be a string, a symbol, an integer or a record, not #{tags.class}"
    end

    # Without `cache_versioning`, a record's key ends in the time of its last update. Its tag must be the same after an update.
    def record_tag(record)
      key = record.cache_key.to_s
      return key unless record.respond_to?(:cache_versioning) && !record.cache_versioning

      stable = "#{record.model_name.cache_key}/#{record.id}"
      key.start_with?("#{stable}-") ? stable : key
    end

    # `located` has the names on the server, or is nil if there was no client to ask. Only the application's own clients have prefixes.
    def invalidate_eventually(names, located, soft)
      instrument(:invalidate_tags, names) { invalidate(located ||= @link.server_names(names), soft) }
    rescue *Failure::ALL => e
      located ||= names unless @link.foreign?
      raise unless located && @link.invalidations.repeat(invalidation_commands(located, soft))

      Failure.logger.error("CoronetStore: the tags #{names} were not invalidated, which is repeated until it succeeds: #{e.inspect}")
      @error_handler&.call(method: :invalidate_tags, exception: e, returning: nil)
    end

    # The database need not be connected: Rails connects, and sends BEGIN, only for the transaction's first query.
    def open_transaction(database)
      database ||= ::ActiveRecord::Base if defined?(::ActiveRecord::Base)
      return unless database

      place = { role: database.current_role, shard: database.current_shard }
      connection = database.connection_handler.retrieve_connection_pool(database.connection_specification_name, **place)&.active_connection?
      connection if connection&.current_transaction&.joinable?
    end

    # A last word SOFT is the option, unless it is the only word.
    def invalidation_commands(names, soft)
      ambiguous, plain = names.partition { |name| !soft && name.casecmp?("SOFT") }
      [plain, *ambiguous.map { |name| [name] }].reject(&:empty?).map { |group| ["TAG.INVALIDATE", *group, *("SOFT" if soft)] }
    end

    def invalidate(names, soft)
      @link.with_client { |client| @link.servers(client).product(invalidation_commands(names, soft)) { |node, words| insist(node, words) } }
    ensure
      local_cache&.clear
    end

    def insist(client, words, attempt = 1)
      client.call(*words)
    rescue ::Redis::BaseError => e
      raise if attempt == INVALIDATION_ATTEMPTS || (Failure.rejected?(e) && !e.message.start_with?("PARTIAL"))

      sleep(0.1 * attempt)
      insist(client, words, attempt + 1)
    end
  end
end
