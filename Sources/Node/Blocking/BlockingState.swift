struct BlockingState {}
