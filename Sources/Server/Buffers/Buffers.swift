// Buffers: the bytes that a core holds for its connections. Requests that wait (`QueryBuffer`), replies that are put back in order
// (`ReplyOrder`), and empty buffers between two uses (`BufferPool`).
// `OutputAccount` says how much a client's replies may take.
