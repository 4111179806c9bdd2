// The parts of pdf.js that the reader uses. Importing only these keeps the download smaller.

export {
  AnnotationEditorType,
  AnnotationMode,
  getDocument,
  GlobalWorkerOptions,
  PasswordResponses,
} from 'pdfjs-dist';
