# frozen_string_literal: true

require "active_support/lazy_load_hooks"

module Coronet
  # Makes the `cache` view helper take a lease, if the controller's store has leases.
  module Fragments
    private

    def fragment_for(name = {}, options = nil, &block)
      store = controller.cache_store
      return super unless store.respond_to?(:with_lease)

      store.with_lease(name, options) { |leased| super(name, leased, &block) }
    end
  end
end

ActiveSupport.on_load(:action_view) { prepend Coronet::Fragments }
