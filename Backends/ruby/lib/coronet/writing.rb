# frozen_string_literal: true

module Coronet
  # The part of CoronetStore that writes under a lease or with tags. Rails makes the keys, payloads and times to live, and hands them to
  # a `StandIn`, which sends them when it has all.
  module Writing
    # Rails 6.1 fails to write several raw values while it has a local cache.
    BATCHES_SKIP_LOCAL_CACHE = ActiveSupport::VERSION::MAJOR < 7
    private_constant :BATCHES_SKIP_LOCAL_CACHE

    private

    def write_entry(key, entry, **options)
      delete_if_read_as_expired(key, options) if options[:unless_exist] && !@stand_in
      return super if @stand_in ? @stand_in.collecting? : options[:tags].nil?

      write_through_stand_in(:write_entry, [key], options) { |copy| stock(:write_entry).bind_call(copy, key, entry, **options) }.any?
    end

    # MSET takes no tags, and cannot span the slots of a cluster.
    def write_multi_entries(entries, **options)
      return super unless @stand_in || options[:tags] || cluster?

      # Rails 6.1 ignores `skip_nil` in `fetch_multi`.
      entries = entries.reject { |_, entry| entry.value.nil? } if @load && options[:skip_nil]
      return if entries.empty?

      stored = write_through_stand_in(:write_multi_entries, entries.keys, options) do |copy|
        write = -> { stock(:write_multi_entries).bind_call(copy, entries, **options) }
        next write.call unless BATCHES_SKIP_LOCAL_CACHE

        entries.each_key { |key| local_cache&.delete_entry(key) }
        copy.send(:without_local_cache, &write)
      end
      entries if stored.any?
    end

    # Yields the twin on which Rails is to write, and returns the keys that are stored. The local cache keeps no others.
    def write_through_stand_in(step, keys, options)
      tags = tag_names(options[:tags], options)
      raise ArgumentError, "an entry can have #{Tagging::TAGS_MAX} tags at most" if tags.size > Tagging::TAGS_MAX

      stand_in = @stand_in || StandIn.new(@link)
      writes = stand_in.collect { yield @stand_in ? self : twin(stand_in) }
      stored = failsafe(step, returning: false) { stand_in.store(writes, tags, options).map(&:key) } || []
    ensure
      local = local_cache
      (keys - stored.to_a).each { |key| local.delete_entry(key) } if local
    end
  end
end
