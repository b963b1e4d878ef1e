# frozen_string_literal: true

require "action_controller"
require "action_view"

# Renders a template with the `cache` helper.
class Pages < ActionController::Base
  TEMPLATE = "<p><% cache(key, skip_digest: true, **options) do %><b><%= body.call %></b><% end %>"
  self.perform_caching = true

  def self.fragment(key, **options, &body) = render(inline: TEMPLATE, locals: { key:, options:, body: })
end
